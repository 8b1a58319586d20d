/** Input fields. */
import { h } from '../lib/dom.js';

/** @import { Attributes } from '../lib/dom.js' */

const TYPING_PAUSE_MS = 250;

/**
 * Returns a function that runs `action` once its calls have paused.
 * @param {() => void} action
 */
export function afterTyping(action) {
    let timer = 0;
    return () => {
        clearTimeout(timer);
        timer = setTimeout(action, TYPING_PAUSE_MS);
    };
}

const LITERAL = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [hint]
 */
function labelled(label, control, hint) {
    return h('label', { class: 'field' }, h('span', {}, label), control, hint && h('small', {}, hint));
}

/**
 * @param {string} name
 * @param {string} label
 * @param {Attributes & {hint?: string}} [options] The hint, and attributes of the input.
 */
export function textField(name, label, { hint, ...attributes } = {}) {
    return labelled(label, h('input', { name, type: 'text', ...LITERAL, ...attributes }), hint);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {{hint?: string, value?: string, rows?: number}} options
 */
export function linesField(name, label, { hint, value, rows = 2 }) {
    return labelled(label, h('textarea', { name, rows, ...LITERAL }, value), hint);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {Record<string, string>} choices The label of each value.
 * @param {string} [chosen] The default is the first.
 */
export function choiceField(name, label, choices, chosen) {
    return labelled(label, h('select', { name },
        Object.entries(choices).map(([value, text]) => h('option', { value, selected: value === chosen }, text))));
}

/**
 * A number with its unit. Several units are a menu, whose name is NAME-unit.
 * @param {string} name
 * @param {string} label
 * @param {string[]} units
 * @param {Record<string, string>} values Has the present values under those names.
 * @param {Attributes} attributes Those of the input.
 */
export function amountField(name, label, units, values, attributes) {
    const menu = `${name}-unit`;
    const options = units.map(unit => h('option', { selected: unit === values[menu] }, unit));
    return labelled(label, h('span', { class: 'amount' },
        h('input', { name, type: 'number', min: 0, value: values[name], ...attributes }),
        units.length > 1 ? h('select', { name: menu, 'aria-label': `Unit of “${label}”` }, options) : units[0]));
}

/**
 * The form's value is "on" if the box is checked, and is missing otherwise.
 * @param {string} name
 * @param {string} label
 * @param {boolean} [checked]
 */
export function checkField(name, label, checked) {
    return h('label', { class: 'check' }, h('input', { name, type: 'checkbox', checked }), label);
}

/**
 * @param {string} label
 * @param {() => void} onChange
 */
export function searchField(label, onChange) {
    return h('input',
        { type: 'search', placeholder: label, 'aria-label': label, oninput: afterTyping(onChange), ...LITERAL });
}

/**
 * @param {HTMLInputElement} search
 * @param {(string | null | undefined)[]} texts Those of a row.
 */
export function matches(search, texts) {
    return texts.join(' ').toLowerCase().includes(search.value.trim().toLowerCase());
}
