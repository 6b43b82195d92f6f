'use strict';
// Keeps the page in step with the cluster: it asks for the same page again and changes what differs, so that the focus, the selection
// and the place on the page stay.
(() => {
  const every = 'costly' in document.body.dataset ? 10000 : 2000;
  let source = location.href;
  let tag = '';

  const keyOf = (node) => (node.nodeType === 1 && (node.id || node.dataset.key || node.getAttribute('aria-labelledby'))) || '';
  const isLike = (a, b) => a.nodeType === b.nodeType && a.nodeName === b.nodeName && keyOf(a) === keyOf(b);

  const isReading = (log) => log.scrollTop < -1 || (!getSelection().isCollapsed && getSelection().containsNode(log, true));

  // update makes a live node like a new one.
  const update = (live, next) => {
    if (live.isEqualNode(next) || live.id === 'contact' || live.id === 'tip') return;
    if (live.nodeName === 'FORM' && live.contains(document.activeElement)) return; // the user is filling it in
    if (live.nodeType !== 1) {
      live.data = next.data;
      return;
    }
    if (live.nodeName === 'DETAILS') next.open = live.open;
    if (live.matches('.table')) next.className = live.className; // see fitTables
    if (live.matches('.lines') && isReading(live)) return;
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

  const timeOfDay = (at, timeStyle = 'medium') => at.toLocaleTimeString([], { timeStyle, hourCycle: 'h23' });

  // localize writes times of the day in the browser's zone, with the date if that is not today.
  const localize = (page) => {
    for (const time of page.querySelectorAll('time.clock')) {
      const at = new Date(time.dateTime);
      const today = at.toDateString() === new Date().toDateString();
      time.textContent = today ? timeOfDay(at) : `${at.toLocaleDateString()} ${timeOfDay(at)}`;
    }
    for (const tick of page.querySelectorAll('.tick')) tick.textContent = timeOfDay(new Date(tick.dataset.time), 'short');
  };

  // fitTables shows the rows of a table that is too wide as blocks of labeled values, so that no column is hidden.
  const fitTables = () => {
    for (const table of document.querySelectorAll('.table')) {
      table.style.minHeight = `${table.offsetHeight}px`; // the page keeps its scroll position while the table is measured
      table.classList.remove('stacked');
      table.classList.toggle('stacked', table.scrollWidth > table.clientWidth);
      table.removeAttribute('style');
    }
  };
  addEventListener('resize', () => {
    moveCursor();
    fitTables();
  });

  const element = (name, className, ...children) => {
    const made = Object.assign(document.createElement(name), { className });
    made.append(...children);
    return made;
  };

  // describe returns the lines of a chart's tooltip: the values at a time, and the markers near it. Times are in seconds since 1970.
  const describe = (plot, at, near) => {
    const points = JSON.parse(plot.dataset.points);
    const point = points.findLast(([start, end]) => start <= at && at <= end);
    const lines = [element('b', '', timeOfDay(new Date(1000 * (point?.[0] ?? at))))];
    plot.parentNode.querySelectorAll('figcaption span').forEach((label, i) => {
      lines.push(element('p', 'value', label.cloneNode(true), element('b', '', String(point?.[2 + i] ?? 'no data'))));
    });
    for (const { dataset } of plot.querySelectorAll('.marker')) {
      if (Math.abs(dataset.at - at) <= near) lines.push(element('p', '', `${timeOfDay(new Date(1000 * dataset.at))} ${dataset.text}`));
    }
    return lines;
  };

  let cursor; // the chart that is pointed at, and the position in it from 0 to 1
  const showTip = () => {
    const tip = document.getElementById('tip');
    tip.hidden = !cursor?.plot.isConnected;
    if (tip.hidden) return;
    const { plot, share } = cursor;
    const box = plot.getBoundingClientRect();
    const span = plot.dataset.until - plot.dataset.since;
    const values = element('div', '', ...describe(plot, Number(plot.dataset.since) + share * span, (6 * span) / box.width));
    const x = box.left + share * box.width;
    tip.replaceChildren(values);
    Object.assign(tip.style, { left: `${x + scrollX}px`, top: `${box.top + scrollY}px`, height: `${box.height}px` });
    const fitsRight = x + values.offsetWidth + 16 < document.documentElement.clientWidth;
    values.style.left = `${fitsRight ? 8 : Math.max(-values.offsetWidth - 8, 4 - x)}px`;
  };
  const moveCursor = (plot, share) => {
    cursor = plot ? { plot, share: Math.min(1, Math.max(0, share)) } : undefined;
    showTip();
  };
  const point = (event) => {
    const plot = event.target.closest('.plot');
    const box = plot?.getBoundingClientRect();
    moveCursor(plot, plot && (event.clientX - box.left) / box.width);
  };
  document.addEventListener('pointermove', point);
  document.addEventListener('pointerdown', point);
  document.addEventListener('focusout', (event) => { if (event.target === cursor?.plot) moveCursor(); });
  document.addEventListener('keydown', (event) => {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (event.key === 'Escape') moveCursor();
    if (!direction || !event.target.matches('.plot')) return;
    event.preventDefault();
    moveCursor(event.target, (cursor?.plot === event.target ? cursor.share : 1) + direction / 60);
  });

  const contact = (text) => {
    const line = document.getElementById('contact');
    line.hidden = !text;
    if (line.textContent !== text) line.textContent = text;
  };

  let last = new Date();
  const refresh = async () => {
    const url = source;
    try {
      const answer = await fetch(url, { headers: { 'If-None-Match': tag }, cache: 'no-store', signal: AbortSignal.timeout(10000) });
      const text = await answer.text();
      if (url !== source) return; // the filter has changed
      if (answer.status !== 304) {
        const next = new DOMParser().parseFromString(text, 'text/html');
        tag = answer.headers.get('ETag') || '';
        document.title = next.title;
        localize(next);
        update(document.body, next.body);
        fitTables();
        showTip();
      }
      last = new Date();
      contact('');
    } catch {
      contact(`This load balancer is not responding. Last updated at ${timeOfDay(last)}.`);
    }
  };
  const follow = async () => {
    if (!document.hidden) await refresh();
    if ('live' in document.body.dataset) setTimeout(follow, every);
  };
  const showAddress = () => history.replaceState(null, '', source.replace(document.baseURI, `${location.origin}/`));

  let typing;
  const filter = (event) => {
    const form = event.target.closest('[data-instant]');
    if (!form) return;
    event.preventDefault();
    source = `${form.action}?${new URLSearchParams(new FormData(form))}`;
    showAddress();
    clearTimeout(typing);
    typing = setTimeout(refresh, 150);
  };
  document.addEventListener('input', filter);
  document.addEventListener('submit', filter);

  // The address bar omits the session's secret path, so that a URL can be shared. The path is stored here, where no other port can read
  // it, and a shared URL continues there. Without a session, the destination is kept for the next login link.
  const folder = localStorage.getItem('folder');
  const destination = document.querySelector('.login [name=next]');
  if ('live' in document.body.dataset) {
    localStorage.setItem('folder', document.baseURI);
    localStorage.removeItem('next');
    showAddress();
  } else if (folder && document.querySelector('[data-shared]')) {
    document.body.hidden = true;
    location.replace(folder + destination.value + location.hash);
  } else if (destination) {
    if (folder === document.baseURI) localStorage.removeItem('folder');
    if (destination.form.matches('[data-submit]')) destination.value = localStorage.getItem('next') || '';
    else localStorage.setItem('next', destination.value);
  }
  document.querySelector('.skip').addEventListener('click', (event) => {
    event.preventDefault();
    document.getElementById('main').focus();
  });

  localize(document);
  fitTables();
  document.querySelector('form[data-submit]')?.requestSubmit();
  if ('live' in document.body.dataset) setTimeout(follow, every);
  document.addEventListener('visibilitychange', () => { if (!document.hidden) tag = ''; });
})();
