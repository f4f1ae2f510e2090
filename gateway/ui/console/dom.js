// Builds elements. Strings always become text nodes, so data is never parsed as markup.

const isPresent = child => child !== null && child !== undefined && child !== false && child !== "";
const toNodes = children => children.flat(Infinity).filter(isPresent)
  .map(child => child instanceof Node ? child : document.createTextNode(child));

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.replace(/^on/, ""), value);
    else if (isPresent(value)) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...toNodes(children));
  return element;
}

// Creates an HTML element, as in h("p.note", {id: "x", onclick: f}, "text", child). Absent attributes and children
// (null, false, "") are skipped.
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split(".");
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  return build(document.createElement(tag), { class: classes.join(" "), ...attributes }, rest);
}

export function svg(tag, attributes, ...children) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

export function replace(parent, ...children) {
  parent.replaceChildren(...toNodes(children));
}

function updateNode(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeName !== wanted.nodeName || !(node instanceof Element)) return node.replaceWith(wanted);
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) node.setAttribute(name, value);
  update(node, ...wanted.childNodes);
}

// Like replace(), but changes only what differs, so that a refresh keeps the focus and the selected text.
// Existing elements are reused, so the children must not have event listeners.
export function update(parent, ...children) {
  const wanted = toNodes(children), present = [...parent.childNodes];
  wanted.forEach((node, at) => at < present.length ? updateNode(present[at], node) : parent.append(node));
  present.slice(wanted.length).forEach(node => node.remove());
}
