/** Pages through a list by its cursors, so the length of the list does not matter. */
import { h } from '../lib/dom.js';
import { muted } from './widgets.js';

/** @import { Child } from '../lib/dom.js' */

export const PAGE_ROWS = 100;

/**
 * Puts the controls before a table, where the keyboard reaches them first, and after it.
 * @param {Child} content
 * @param {string} position
 * @param {(() => void) | false} previous
 * @param {(() => void) | false} next
 */
export function paged(content, position, previous, next) {
    /** @type {(label: string, go: (() => void) | false) => HTMLElement} A disabled button would lose the focus. */
    const step = (label, go) => h('button', {
        type: 'button',
        'aria-disabled': !go && 'true',
        onclick: go && (event => {
            event.target.closest('.card').querySelector('.pager').scrollIntoView({ block: 'nearest' });
            go();
        }),
    }, label);
    /** @param {string} label */
    const controls = label => (previous || next) && h('nav', { class: 'pager', 'aria-label': label },
        step('Previous', previous), muted(position), step('Next', next));
    return h('div', {}, h('div', {}, controls('Pages of the list')), content, controls('Pages, after the list'));
}

/** @template Cursor */
export class Pager {
    /** @type {Cursor[]} The start of each page up to the current one, except for the first page. */
    #trail = [];
    #onChange;

    /** @param {() => void} onChange Loads the page that starts at `after`. */
    constructor(onChange) {
        this.#onChange = onChange;
    }

    get after() {
        return this.#trail.at(-1);
    }

    rewind() {
        this.#go([]);
    }

    /** @param {Cursor[]} trail */
    #go(trail) {
        this.#trail = trail;
        this.#onChange();
    }

    /**
     * @param {Child} content
     * @param {Cursor | null} next The start of the following page.
     */
    around(content, next) {
        const trail = this.#trail;
        return paged(content, `Page ${trail.length + 1}`,
            trail.length > 0 && (() => this.#go(trail.slice(0, -1))),
            next !== null && (() => this.#go([...trail, next])));
    }
}

/**
 * Draws the current page of a list that is loaded whole.
 * @template T
 * @param {Pager<number>} pager
 * @param {T[]} all
 * @param {(rows: T[]) => Child} draw
 */
export function pageOf(pager, all, draw) {
    const start = pager.after ?? 0;
    const end = start + PAGE_ROWS;
    return pager.around(draw(all.slice(start, end)), end < all.length ? end : null);
}
