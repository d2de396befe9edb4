// Brings the page up to date every few seconds; what somebody is typing into stays as it is.
const stale = document.getElementById('stale');
const edited = part => [...part.querySelectorAll('input:not([type=hidden]),textarea')].some(f => (f.type === 'checkbox' ? f.checked : f.value) || f === document.activeElement);
// What a finger or a mouse presses stays until it is released.
const held = part => edited(part) || part.matches(':active');
// Links, buttons and the like, of which one may have the focus.
const stops = part => [...part.querySelectorAll('a,button,summary,input,textarea')];
const replace = (old, part) => {
  const at = stops(old).indexOf(document.activeElement);
  old.replaceWith(part);
  if (at >= 0) stops(part)[at]?.focus({ preventScroll: true });
};
const renew = next => {
  const main = document.querySelector('main');
  const open = new Set([...main.querySelectorAll('details[open]')].map(d => d.id));
  let last = null;
  for (const part of [...next.children]) {
    const old = part.id && document.getElementById(part.id);
    if (old && held(old)) { last = old; continue; }
    part.querySelectorAll('details').forEach(d => { d.open = open.has(d.id); });
    if (old && old.outerHTML === part.outerHTML) { last = old; continue; }
    if (old) replace(old, part); else if (last) last.after(part); else main.prepend(part);
    last = part;
  }
  const kept = new Set(next.dataset.parts.split(' '));
  [...main.children].filter(part => !kept.has(part.id)).forEach(part => part.remove());
};
// A long page is read less often: a phone pays for it.
let size = 0;
const again = () => setTimeout(async () => { await look(); again(); }, 3000 + size / 20);
const look = async () => {
  if (document.hidden) return;
  try {
    const address = location.href;
    const answer = await fetch(address, { signal: AbortSignal.timeout(8000) });
    const text = await answer.text(), next = new DOMParser().parseFromString(text, 'text/html');
    if (address !== location.href) return;
    size = text.length;
    if (answer.status === 401 || answer.status === 404) return location.reload();
    if (!answer.ok) throw answer.status;
    renew(next.querySelector('main'));
    document.title = next.title;
    const announcement = document.getElementById('announcement');
    const announced = next.getElementById('announcement').textContent;
    if (announcement.textContent !== announced) announcement.textContent = announced;
    document.getElementById('as-of').replaceWith(next.getElementById('as-of'));
    stale.hidden = true;
  } catch { stale.hidden = false; }
};
again();
// The filter of the overview applies while somebody types.
let typed;
addEventListener('input', ({ target: { form } }) => {
  if (form?.id !== 'filter-form') return;
  clearTimeout(typed);
  typed = setTimeout(() => { history.replaceState(null, '', '?' + new URLSearchParams(new FormData(form))); look(); }, 200);
});
