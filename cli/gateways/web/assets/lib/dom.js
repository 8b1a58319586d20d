/** Builds and updates elements. Strings always become text nodes, so no data can become markup. */
import { watchFocus } from './focus.js';

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | (Leaf | Leaf[])[]} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Attributes */

/** @param {Child[]} children */
function toNodes(children) {
    return children.flat(2)
        .filter(child => child !== false && child !== null && child !== undefined && child !== '')
        .map(child => child instanceof Node ? child : document.createTextNode(String(child)));
}

/**
 * @template {Element} T
 * @param {T} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes)) {
        if (typeof value === 'function') {
            Reflect.set(element, name, value);
        } else if (value !== false && value !== null && value !== undefined) {
            element.setAttribute(name, value === true ? '' : String(value));
        }
    }
    element.append(...toNodes(children));
    return element;
}

/**
 * Creates an HTML element. A function is an event handler. Attributes and children that are false or null are left out.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} [attributes]
 * @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
    return fill(document.createElement(tag), attributes, children);
}

/**
 * Creates an SVG element, like `h`.
 * @template {keyof SVGElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} [attributes]
 * @param {Child[]} children
 */
export function svg(tag, attributes = {}, ...children) {
    return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/** @param {string} id An element of index.html. */
export function byId(id) {
    return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * @param {Element} old
 * @param {Element} fresh
 */
function update(old, fresh) {
    for (const name of old.getAttributeNames().filter(name => !fresh.hasAttribute(name))) {
        old.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) {
        if (old.getAttribute(name) !== value) {
            old.setAttribute(name, value);
        }
    }
    Reflect.set(old, 'onclick', Reflect.get(fresh, 'onclick'));
    if (old instanceof HTMLInputElement) {
        old.checked = fresh.hasAttribute('checked');
    }
    updateChildren(old, [...fresh.childNodes]);
}

/** @param {Node} node */
function identity(node) {
    return node instanceof Element ? `${node.nodeName} ${node.getAttribute('data-key')}` : node.nodeName;
}

/**
 * @param {Element} parent
 * @param {Node[]} nodes
 */
function updateChildren(parent, nodes) {
    nodes.forEach((fresh, index) => {
        const old = parent.childNodes[index];
        if (!old) {
            parent.append(fresh);
        } else if (identity(old) !== identity(fresh)) {
            old.replaceWith(fresh);
        } else if (old instanceof Element && fresh instanceof Element) {
            update(old, fresh);
        } else if (old.nodeValue !== fresh.nodeValue) {
            old.nodeValue = fresh.nodeValue;
        }
    });
    while (parent.childNodes.length > nodes.length) {
        parent.lastChild?.remove();
    }
}

/**
 * Makes the content of `parent` equal to `children`. It keeps the existing nodes where it can, so that an update
 * preserves the focus, the selection and scroll positions. An element is never reused for another `data-key`.
 * Of the event handlers, only `onclick` is updated.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function render(parent, ...children) {
    const restoreFocus = watchFocus(parent);
    updateChildren(parent, toNodes(children));
    restoreFocus();
}
