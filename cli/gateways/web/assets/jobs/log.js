/** Follows the output of a task. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { size } from '../lib/format.js';

/** Older output is dropped from the page. */
const CHARACTERS_MAX = 500_000;
/** The view follows the end of the log while it is scrolled at most this far from it. */
const AT_END_PX = 8;
// eslint-disable-next-line no-control-regex -- Terminals' colour sequences start with the escape character.
const COLOUR_SEQUENCE = /\u001b\[[\d;]*m/g;

export class LogView {
    element = h('pre', { class: 'log', tabindex: 0, role: 'group', 'aria-label': 'Output' });

    #job;
    #attempt = '';
    /** @type {string | number | undefined} */
    #after;
    #characters = 0;

    /**
     * @param {string} pool
     * @param {string} name
     */
    constructor(pool, name) {
        this.#job = { pool, name };
    }

    /**
     * Loads the next piece of the task's output. Another task or attempt starts a new log.
     * @param {import('../lib/types.js').Task} task
     * @returns {Promise<boolean>} Whether more output is waiting.
     */
    async follow({ task, token }) {
        const { element } = this;
        if (this.#attempt !== `${task} ${token}`) {
            this.#attempt = `${task} ${token}`;
            this.#after = undefined;
            this.#characters = 0;
            element.replaceChildren();
            element.classList.remove('cut');
        }
        const { output, next, more } = await api.get('job/log', { ...this.#job, task, after: this.#after });
        const atEnd = element.scrollHeight - element.scrollTop - element.clientHeight <= AT_END_PX;
        this.#after = next;
        for (const { stream, text, lost } of output) {
            if (lost > 0) {
                this.#append('muted', `\n[${size(lost)} of output lost]\n`);
            }
            this.#append(stream === 'stderr' ? 'stderr' : 'stdout', text.replace(COLOUR_SEQUENCE, ''));
        }
        if (atEnd) {
            element.scrollTop = element.scrollHeight;
        }
        return more;
    }

    /**
     * @param {string} style
     * @param {string} text
     */
    #append(style, text) {
        const { element } = this;
        element.append(h('span', { class: style }, text));
        this.#characters += text.length;
        while (this.#characters > CHARACTERS_MAX && element.childNodes.length > 1) {
            this.#characters -= element.firstChild?.textContent?.length ?? 0;
            element.firstChild?.remove();
            element.classList.add('cut');
        }
    }
}
