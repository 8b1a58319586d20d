/** Tables. On a narrow screen, each row becomes a block whose cells show their column's title. */
import { h } from '../lib/dom.js';
import { button, empty } from './widgets.js';

/** @import { Child } from '../lib/dom.js' */

/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {{direction: 'ascending' | 'descending' | false, onclick: () => void}} [sort]
 * @property {(row: T) => Child} cell
 * @property {'number' | 'time' | 'actions' | 'long'} [kind] A long cell takes a whole line of a narrow screen.
 */

/**
 * @template T
 * @param {T[]} rows
 * @param {(row: T) => string | number} keyOf Identifies a row across updates.
 * @param {Child} whenEmpty
 * @param {(Column<T> | false)[]} allColumns
 */
export function table(rows, keyOf, whenEmpty, allColumns) {
    if (rows.length === 0) {
        return empty(whenEmpty);
    }
    const columns = allColumns.filter(column => column !== false);
    const titles = columns.map(({ title, kind, sort }) =>
        h('th', { scope: 'col', class: kind, 'aria-sort': sort?.direction },
            sort ? button(title, sort.onclick, 'link') : h('span', { class: kind === 'actions' && 'unseen' }, title)));
    const body = rows.map(row => h('tr', { 'data-key': keyOf(row) },
        columns.map(({ title, kind, cell }) => h('td', { class: kind, 'data-title': title }, cell(row)))));
    return h('div', { class: 'table' }, h('table', {}, h('thead', {}, h('tr', {}, titles)), h('tbody', {}, body)));
}

/** @param {boolean} more Whether the server has cut the list at its limit. */
export function truncationNote(more) {
    return more && h('p', { class: 'footnote' }, 'The list is too long to show in full.');
}
