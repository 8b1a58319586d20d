/** Pages through a list by its cursors, so the length of the list does not matter. */
import { h } from '../lib/dom.js';
import { muted } from './widgets.js';

export const PAGE_ROWS = 100;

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

    /** @param {Cursor | null} next The start of the following page. */
    controls(next) {
        const trail = this.#trail;
        /** @type {(label: string, to: Cursor[] | false) => HTMLElement} */
        const step = (label, to) => h('button', {
            type: 'button',
            disabled: !to,
            onclick: to && (event => {
                event.target.closest('.card').scrollIntoView({ block: 'start' });
                this.#go(to);
            }),
        }, label);
        return (trail.length > 0 || next !== null) && h('nav', { class: 'pager', 'aria-label': 'Pages of the list' },
            step('Previous', trail.length > 0 && trail.slice(0, -1)),
            muted(`Page ${trail.length + 1}`),
            step('Next', next !== null && [...trail, next]));
    }
}

/**
 * Cuts the current page out of a list that is loaded whole.
 * @template T
 * @param {Pager<number>} pager
 * @param {T[]} all
 */
export function pageOf(pager, all) {
    const start = pager.after ?? 0;
    const end = start + PAGE_ROWS;
    return { rows: all.slice(start, end), controls: pager.controls(end < all.length ? end : null) };
}
