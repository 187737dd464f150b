/* Making elements. Text is always added as text, so keys and values cannot contain HTML. */

function append(element, children) {
  for (const child of children.flat(Infinity))
    if (child !== null && child !== undefined && child !== false)
      element.append(child);
  return element;
}

function make(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on'))
      element.addEventListener(name.slice(2), value);
    else if (value === true)
      element.setAttribute(name, '');
    else if (value !== false && value !== null && value !== undefined)
      element.setAttribute(name, value);
  }
  return append(element, children);
}

/** h('button', {class: 'quiet', onclick: save}, 'Save'). Children may be lists; null and false are left out. */
export function h(name, attributes = {}, ...children) {
  return make(document.createElement(name), attributes, children);
}

/** The same for elements of a picture. */
export function svg(name, attributes = {}, ...children) {
  return make(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);
}

/** The shape before a text that says how something is: 'good', 'warn' or 'bad'. */
export function markOf(kind) {
  return h('span', {class: `mark ${kind}`, 'aria-hidden': 'true'});
}

/** A bar for this part of a whole. The figure must stand beside it. */
export function shareOf(part, whole) {
  const bar = h('span', {class: 'share', 'aria-hidden': 'true'});
  bar.style.setProperty('--share', part > 0 ? Math.min(1, Math.max(part / whole, 0.005)) : 0);
  return bar;
}

/** The heading of a table with these columns, and one for buttons. */
export function headOf(names) {
  return h('thead', {}, h('tr', {}, names.map(name => h('th', {scope: 'col'}, name)),
    h('th', {scope: 'col'}, h('span', {class: 'hidden-label'}, 'Actions'))));
}

/** Focuses the element if the focused one has disappeared, so that whoever uses the keyboard continues near it. */
export function keepFocus(element) {
  const {activeElement: active, body} = document;
  if (active === body || !active.checkVisibility())
    element.focus({preventScroll: true});
}

/** Lets the browser save the Blob as a file. */
export function download(blob, name) {
  const url = URL.createObjectURL(blob);
  h('a', {href: url, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000);
}

/** Replaces the content of an element. */
export function fill(element, ...children) {
  element.replaceChildren();
  return append(element, children);
}
