// The application of the upload matrix on Node.js: node server.js HOST PORT RUNS_FOLDER
const fs = require("node:fs");
const http = require("node:http");

const [host, port, runs] = process.argv.slice(2);
const text = "the whole response";

function respond(res, status, hasLength) {
  res.writeHead(status, hasLength ? { "Content-Length": text.length } : {});
  res.end(text);
}

http
  .createServer((req, res) => {
    const url = new URL(req.url, "http://app");
    const option = (name) => url.searchParams.get(name);
    const hasLength = option("framing") !== "chunked";
    const afterBody = (act) => req.resume().on("end", act);
    if (req.method === "GET") return respond(res, 200, true);

    fs.appendFileSync(`${runs}/${option("id")}`, "x");
    switch (url.pathname) {
      case "/early":
        if (option("then") === "close") res.setHeader("Connection", "close");
        return setTimeout(() => respond(res, Number(option("status")), hasLength), 50);
      case "/drop":
        return afterBody(() => res.destroy());
      case "/cut":
        return afterBody(() => {
          res.writeHead(Number(option("status")), hasLength ? { "Content-Length": text.length } : {});
          res.write(text.slice(0, -1), () => setTimeout(() => res.destroy(), 50));
        });
      default:
        return afterBody(() => respond(res, 200, true));
    }
  })
  .listen(port, host);
