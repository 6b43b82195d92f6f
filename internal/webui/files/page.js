'use strict';
// Keeps the page in step with the cluster: it asks for the same page again and changes what differs, so that the focus, the selection
// and the place on the page stay.
(() => {
  const every = 2000;
  let tag = '';

  const keyOf = (node) => (node.nodeType === 1 && (node.id || node.dataset.key || node.getAttribute('aria-labelledby'))) || '';
  const isLike = (a, b) => a.nodeType === b.nodeType && a.nodeName === b.nodeName && keyOf(a) === keyOf(b);

  // update makes a live node like a new one.
  const update = (live, next) => {
    if (live.isEqualNode(next) || live.id === 'contact') return;
    if (live.nodeName === 'FORM' && live.contains(document.activeElement)) return; // the user is filling it in
    if (live.nodeType !== 1) {
      live.data = next.data;
      return;
    }
    for (const { name } of [...live.attributes]) if (!next.hasAttribute(name)) live.removeAttribute(name);
    for (const { name, value } of next.attributes) if (live.getAttribute(name) !== value) live.setAttribute(name, value);
    // What stays is not moved, for that could take the focus away: what goes makes room for it.
    const staying = new Set([...next.childNodes].map(keyOf));
    for (const child of [...live.childNodes]) if (!staying.has(keyOf(child))) child.remove();
    const keyed = new Map([...live.childNodes].filter(keyOf).map((child) => [keyOf(child), child]));
    let place = live.firstChild;
    const skip = () => {
      const skipped = place;
      place = place.nextSibling;
      return skipped;
    };
    for (const child of [...next.childNodes]) {
      const found = keyOf(child) ? keyed.get(keyOf(child)) : place;
      if (!found || !isLike(found, child)) {
        live.insertBefore(document.importNode(child, true), place);
        continue;
      }
      while (found !== place && place && !keyOf(place)) skip().remove();
      if (found === place) skip();
      else live.insertBefore(found, place);
      update(found, child);
    }
    while (place) skip().remove();
  };

  // localize writes times of the day in the browser's zone, with the date if that is not today.
  const localize = (page) => {
    for (const time of page.querySelectorAll('time.clock')) {
      const at = new Date(time.dateTime);
      const today = at.toDateString() === new Date().toDateString();
      time.textContent = today ? at.toLocaleTimeString() : at.toLocaleString();
    }
  };

  const contact = (text) => {
    const line = document.getElementById('contact');
    line.hidden = !text;
    if (line.textContent !== text) line.textContent = text;
  };

  let last = new Date();
  const follow = async () => {
    if (!document.hidden) {
      try {
        const answer = await fetch(location.href, { headers: { 'If-None-Match': tag }, cache: 'no-store', signal: AbortSignal.timeout(10000) });
        if (answer.status !== 304) {
          const next = new DOMParser().parseFromString(await answer.text(), 'text/html');
          tag = answer.headers.get('ETag') || '';
          document.title = next.title;
          localize(next);
          update(document.body, next.body);
        }
        last = new Date();
        contact('');
      } catch {
        contact(`This load balancer is not responding. Last updated at ${last.toLocaleTimeString()}.`);
      }
    }
    if ('live' in document.body.dataset) setTimeout(follow, every);
  };

  // A user who returns to the root URL resumes the session. Its path is stored here, where no other port can read it.
  const folder = localStorage.getItem('folder');
  if ('live' in document.body.dataset) {
    localStorage.setItem('folder', document.baseURI);
  } else if (folder && location.pathname === '/') {
    localStorage.removeItem('folder');
    location.replace(folder);
  }

  localize(document);
  document.querySelector('form[data-submit]')?.requestSubmit();
  if ('live' in document.body.dataset) setTimeout(follow, every);
  document.addEventListener('visibilitychange', () => { if (!document.hidden) tag = ''; });
})();
