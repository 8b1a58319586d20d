/** Follows the output of a task. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { size, withoutEscapes } from '../lib/format.js';

/** Older output is dropped from the page. */
const CHARACTERS_MAX = 500_000;
/** The view follows the end of the log while it is scrolled at most this far from it. */
const AT_END_PX = 8;
/** A piece of output may end within an escape sequence, or between the two characters of a line end. */
// eslint-disable-next-line no-control-regex -- These sequences consist of control characters.
const UNFINISHED = /(\r|\x1b(\[[0-?]{0,64}[ -/]?|[\]P^_][^\x07\x1b\n]{0,2048}\x1b?|[ -/])?)$/;

export class LogView {
    element = h('pre', { class: 'log', tabindex: 0, role: 'group', 'aria-label': 'Output' });

    #job;
    #attempt = '';
    /** @type {string | number | undefined} */
    #after;
    #characters = 0;
    /** @type {Record<string, string>} The unfinished end of each stream. */
    #held = {};

    /**
     * @param {string} pool
     * @param {string} name
     */
    constructor(pool, name) {
        this.#job = { pool, name };
    }

    /**
     * Loads the next piece of the task's output. Another task or attempt starts a new log.
     * @param {import('../lib/types.js').Task | undefined} task
     * @returns {Promise<boolean>} Whether more output is waiting.
     */
    async follow(task) {
        const { element } = this;
        const attempt = `${task?.task} ${task?.token}`;
        if (this.#attempt !== attempt) {
            this.#attempt = attempt;
            this.#held = {};
            this.#after = undefined;
            this.#characters = 0;
            element.replaceChildren();
            element.classList.remove('cut');
        }
        if (!task || task.attempts === 0) {
            return false;
        }
        const query = { ...this.#job, task: task.task, after: this.#after };
        const { output, next, more } = await api.get('job/log', query);
        const atEnd = element.scrollHeight - element.scrollTop - element.clientHeight <= AT_END_PX;
        this.#after = next;
        for (const { stream, text, lost } of output) {
            if (lost > 0) {
                this.#append('muted', `\n[${size(lost)} of output lost]\n`);
            }
            const joined = (this.#held[stream] ?? '') + text;
            this.#held[stream] = UNFINISHED.exec(joined)?.[0] ?? '';
            this.#append(stream === 'stderr' ? 'stderr' : 'stdout', withoutEscapes(joined.replace(UNFINISHED, '')));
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
