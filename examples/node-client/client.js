// Scales a pool or deploys an image over gRPC, and waits for the result.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { checkServerIdentity } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const definitions = loadSync(
  ["cluster", "operation", "pool"].map((name) => `doproxy/v1/${name}_service.proto`),
  { includeDirs: [fileURLToPath(new URL("../../proto", import.meta.url))], defaults: true },
);

/** @param {string} name */
function requireEnv(name) {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set: see README.md`);
  return value;
}

/** @param {string} service */
function connect(service) {
  const server = requireEnv("DOPROXY_SERVER");
  const host = server.replace(/:\d+$|[[\]]/g, "");
  const [ca, key, cert] = ["CA", "KEY", "CERT"].map((kind) => readFileSync(requireEnv(`DOPROXY_${kind}_FILE`)));
  const Client = grpc.makeClientConstructor(/** @type {grpc.ServiceDefinition} */ (definitions[`doproxy.v1.${service}`]), service);

  // TLS forbids an IP address as the server name (SNI), so send a placeholder, and verify the certificate for the real host.
  const credentials = grpc.credentials.createSsl(ca, key, cert, { checkServerIdentity: (_, peer) => checkServerIdentity(host, peer) });
  return new Client(server, credentials, { "grpc.ssl_target_name_override": "doproxy", "grpc.keepalive_time_ms": 15_000 });
}

/**
 * Repeats a call while the cluster is unavailable, as during a failover. A request ID makes that safe for a change.
 * @template T
 * @param {() => Promise<T>} call
 * @returns {Promise<T>}
 */
async function retry(call) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      const { code, details } = /** @type {grpc.ServiceError} */ (error);
      if (code !== grpc.status.UNAVAILABLE || attempt === 10) throw error;
      console.error(`retrying: ${details}`);
      await sleep(attempt * 1000);
    }
  }
}

/**
 * @param {string} pool
 * @param {number} desired
 * @returns {Promise<string>} the name of the operation
 */
async function scale(pool, desired) {
  const pools = connect("PoolService");
  const request = { name: `pools/${pool}`, desired, requestId: randomUUID() };
  const response = await retry(() => promisify(pools.ScalePool).call(pools, request));
  return response.operation;
}

/**
 * @param {string} pool
 * @param {string} image
 * @returns {Promise<string>} the name of the operation
 */
async function deploy(pool, image) {
  const cluster = connect("ClusterService");
  const request = { pool: { name: `pools/${pool}`, template: { container: { image } } }, deploy: true, requestId: randomUUID() };
  const [response] = await retry(() => cluster.Apply().end(request).toArray());
  return response.operation;
}

/**
 * Prints an operation's progress, and throws if it fails.
 * @param {string} name
 * @returns {Promise<string>} the outcome, such as "complete"
 */
function wait(name) {
  const operations = connect("OperationService");
  return retry(async () => {
    let last = { message: "", outcome: "" };
    for await (const update of operations.WatchOperation({ name })) {
      if (update.message && update.message !== last.message) console.error(update.message);
      last = update;
    }
    return last.outcome;
  });
}

/** @param {string[]} args */
function start(args) {
  const [command, pool, value] = args.length === 3 ? args : [];
  if (command === "scale" && /^\d{1,9}$/.test(value)) return scale(pool, Number(value));
  if (command === "deploy" && value) return deploy(pool, value);
  throw new Error("usage: node client.js scale POOL COUNT | deploy POOL IMAGE");
}

try {
  const operation = await start(process.argv.slice(2));
  console.log(await wait(operation));
} catch (error) {
  const { message, metadata } = /** @type {Partial<grpc.ServiceError>} */ (error);
  const [outcome] = metadata?.get("doproxy-outcome") ?? [];
  const [reason] = metadata?.get("doproxy-reason") ?? [];
  console.error(message);
  console.log(outcome ?? reason ?? "error");
  process.exitCode = outcome === "rolled-back" ? 5 : 1;
}
