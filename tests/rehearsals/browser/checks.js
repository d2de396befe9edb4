const faults = [];
// On a phone `innerWidth` grows with what is too wide.
const wide = document.documentElement.scrollWidth - document.documentElement.clientWidth;
if (wide > 0) faults.push(`${wide} pixels wider than the screen`);

// WCAG 2.2, 1.4.3: contrast of text.
const rgb = colour => colour.match(/[\d.]+/g).map(Number);
const light = ([r, g, b]) => {
  const [x, y, z] = [r, g, b].map(c => c / 255).map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
  return 0.2126 * x + 0.7152 * y + 0.0722 * z;
};
const behind = element => {
  for (let at = element; at; at = at.parentElement) {
    const colour = rgb(getComputedStyle(at).backgroundColor);
    if (colour[3] !== 0) return colour;
  }
  return [255, 255, 255];
};
const contrast = (one, two) => (Math.max(light(one), light(two)) + 0.05) / (Math.min(light(one), light(two)) + 0.05);

const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
while (texts.nextNode()) {
  const text = texts.currentNode.data.trim(), element = texts.currentNode.parentElement;
  if (!text || element.closest('script,style,noscript,.hidden,.skip,[hidden]') || !element.checkVisibility()) continue;
  const style = getComputedStyle(element), size = parseFloat(style.fontSize);
  const needed = size >= 24 || size >= 18.66 && style.fontWeight >= 700 ? 3 : 4.5;
  const has = contrast(rgb(style.color), behind(element));
  if (has < needed) faults.push(`contrast ${has.toFixed(1)} of "${text.slice(0, 40)}"`);
  if (document.documentElement.lang === 'zh' && !element.closest('[lang=en],code') && /([a-z]{2,} ){3}[a-z]{2,}/i.test(text))
    faults.push(`English: "${text}"`);
}
// Only a failure is worth a quotation in English.
if (document.documentElement.lang === 'zh')
  for (const quote of document.querySelectorAll('main [lang=en]'))
    if (quote.checkVisibility() && !quote.closest('.stuck,.running,#notes,#warnings,#probes,#past,#timeline,#facts,#recovery-points~p')) faults.push(`quoted: "${quote.textContent}"`);
return faults;
