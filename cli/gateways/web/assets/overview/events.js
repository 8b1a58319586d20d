/** The latest lines of the nodes' logs. */
import { h, render } from '../lib/dom.js';
import { clock, dateTime } from '../lib/format.js';
import { memberName } from '../lib/members.js';
import { matches, searchField } from '../ui/fields.js';
import { badge, card, empty, lines } from '../ui/widgets.js';

/** @import { LogEvent, Member } from '../lib/types.js' */

const DAY_MS = 86_400_000;
const KEPT_MAX = 500;
const SHOWN_MAX = 100;

/** @param {number} timeMs Returns the time of day, or the date for an older event. */
function shortTime(timeMs) {
    return Date.now() - timeMs < DAY_MS ? clock(timeMs) : dateTime(timeMs).split(' ')[0];
}

/** @param {LogEvent & {name: string}} event */
function eventLine({ time_ms: time, name, level, message }) {
    return h('li', {},
        h('time', { title: dateTime(time) }, shortTime(time)),
        h('span', { class: 'muted clip' }, name),
        h('span', {}, level !== 'info' && badge(level, level === 'error' ? 'bad' : 'warn'), lines(message)));
}

/** @param {LogEvent} event */
function isRoutine({ kind, level }) {
    return kind === 'leaders' && level === 'info';
}

export class EventView {
    #list = h('div');
    #search = searchField('Filter events', () => this.#draw());
    #routine = h('input', { type: 'checkbox', onchange: () => this.#draw() });
    element = card('Recent events', this.#list,
        this.#search, h('label', { class: 'check' }, this.#routine, 'Leadership changes'));

    /** @type {LogEvent[]} */
    #events = [];
    /** @type {Map<number, string>} */
    #names = new Map();

    get lastId() {
        return this.#events.at(-1)?.id;
    }

    clear() {
        this.#events = [];
    }

    /**
     * @param {LogEvent[]} events
     * @param {Member[]} members
     */
    add(events, members) {
        this.#events = [...this.#events, ...events].slice(-KEPT_MAX);
        this.#names = new Map(members.map(member => [member.node, memberName(member)]));
        this.#draw();
    }

    #draw() {
        const shown = this.#events
            .map(event => ({ ...event, name: this.#names.get(event.node) ?? `node ${event.node}` }))
            .filter(event => (this.#routine.checked || !isRoutine(event))
                && matches(this.#search, [event.name, event.level, event.kind, event.message]))
            .sort((a, b) => b.time_ms - a.time_ms || b.id - a.id)
            .slice(0, SHOWN_MAX);
        render(this.#list, shown.length === 0
            ? empty(this.#search.value ? 'No event matches the filter.' : 'There are no events to show.')
            : h('ol', { class: 'events', tabindex: 0, 'aria-label': 'Events, newest first' }, shown.map(eventLine)));
    }
}
