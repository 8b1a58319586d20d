/** The latest lines of the nodes' logs. */
import { h } from '../lib/dom.js';
import { clock, dateTime, visible } from '../lib/format.js';
import { memberName } from '../lib/members.js';
import { badge, empty } from '../ui/widgets.js';

/** @import { LogEvent, Member } from '../lib/types.js' */

const DAY_MS = 86_400_000;

/** @param {number} timeMs Returns the time of day, or the date for an older event. */
function shortTime(timeMs) {
    return Date.now() - timeMs < DAY_MS ? clock(timeMs) : dateTime(timeMs).split(' ')[0];
}

/**
 * @param {LogEvent[]} events
 * @param {Member[]} members
 */
export function eventList(events, members) {
    if (events.length === 0) {
        return empty('The nodes have logged no events.');
    }
    const names = new Map(members.map(member => [member.node, memberName(member)]));
    const newestFirst = [...events].sort((a, b) => b.time_ms - a.time_ms || b.id - a.id);
    return h('ol', { class: 'events', tabindex: 0, 'aria-label': 'Events, newest first' },
        newestFirst.map(({ time_ms: time, node, level, message }) => h('li', {},
            h('time', { title: dateTime(time) }, shortTime(time)),
            h('span', { class: 'muted clip' }, names.get(node) ?? `node ${node}`),
            h('span', {}, level !== 'info' && badge(level, level === 'error' ? 'bad' : 'warn'), visible(message)))));
}
