/** Small elements that all pages share. */
import { h } from '../lib/dom.js';
import { visible, visibleLines } from '../lib/format.js';

/** @import { Child } from '../lib/dom.js' */
/** @import { Tone } from '../lib/types.js' */

/**
 * @param {string} label
 * @param {() => unknown} onclick
 * @param {string} [style] Any of the classes primary, danger, quiet and link.
 * @param {string} [subject] The row that the button acts on, for screen readers.
 */
export function button(label, onclick, style, subject) {
    const fullLabel = subject && `${label} ${visible(subject)}`;
    return h('button', { type: 'button', class: style, 'aria-label': fullLabel, onclick }, label);
}

/**
 * @param {string} label
 * @param {Tone} tone
 */
export function badge(label, tone) {
    return h('span', { class: `badge ${tone}` }, label);
}

/** @param {Child[]} text */
export function muted(...text) {
    return h('span', { class: 'muted' }, ...text);
}

/** @param {Child[]} text A consequence that the user may not expect. */
export function warning(...text) {
    return h('p', { class: 'warning' }, ...text);
}

/** @param {Child[]} text Explains why a list has no entries. */
export function empty(...text) {
    return h('p', { class: 'empty' }, ...text);
}

/** @param {string} text A user's text, whose line ends stay. */
export function lines(text) {
    return h('span', { class: 'lines' }, visibleLines(text));
}

/** A container whose content is still loading. */
export function placeholder() {
    return h('div', {}, h('p', { class: 'empty loading' }, 'Loading…'));
}

/**
 * @param {Child} title
 * @param {Child[]} controls
 */
export function pageHeader(title, ...controls) {
    return h('header', { class: 'page-header' }, h('h1', {}, title), h('div', { class: 'controls' }, ...controls));
}

/**
 * @param {string} title
 * @param {Child} body
 * @param {Child[]} controls
 */
export function card(title, body, ...controls) {
    return h('section', { class: 'card', 'aria-label': title },
        h('header', {}, h('h2', {}, title), h('div', { class: 'controls' }, ...controls)), body);
}

/** @param {[label: string, href: string][]} steps The last step is the current page. */
export function breadcrumbs(steps) {
    return steps.map(([label, href], index) => index + 1 < steps.length
        ? [h('a', { href }, visible(label)), h('span', { class: 'separator' }, '/')]
        : [h('span', {}, visible(label))]);
}

/** @param {[label: string, href: string, current: boolean][]} entries */
export function tabs(entries) {
    return h('nav', { class: 'tabs', 'aria-label': 'Views' },
        entries.map(([label, href, current]) => h('a', { href, 'aria-current': current && 'page' }, label)));
}

/**
 * @param {string} label
 * @param {number} fraction
 * @param {Tone} [tone]
 */
export function bar(label, fraction, tone = 'busy') {
    return h('progress', { class: tone, max: 1, value: Number.isFinite(fraction) ? fraction : 0, 'aria-label': label });
}

/**
 * @param {number} used
 * @param {number} total
 */
export function usageBar(used, total) {
    const fraction = used / total;
    return bar('Space used', fraction, fraction >= 0.95 ? 'bad' : fraction >= 0.85 ? 'warn' : 'busy');
}

/** @param {[label: string, value: Child][]} pairs A pair is left out if its value is false, null or undefined. */
export function facts(pairs) {
    return h('dl', { class: 'facts' }, pairs
        .filter(([, value]) => value !== false && value !== null && value !== undefined)
        .map(([label, value]) => [h('dt', {}, label), h('dd', {}, value)]));
}
