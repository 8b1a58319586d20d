/** Locks, queues and services. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { number, visible, withoutEscapes } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { link } from '../lib/route.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, lines, muted, placeholder } from '../ui/widgets.js';

/** @import { Child } from '../lib/dom.js' */
/** @import { LockEntry, Page } from '../lib/types.js' */

/** Each update lists the spaces of all arcs. */
const INTERVAL_MS = 10_000;
const LISTED_ENTRIES_MAX = 10;

/**
 * @param {() => Promise<Child[]>} load
 * @returns {Page['mount']}
 */
function polledView(load) {
    return (root, { signal }) => {
        const list = root.appendChild(placeholder());
        poll(signal, INTERVAL_MS, async () => render(list, ...await load()));
    };
}

/** @param {LockEntry[]} entries */
function participants(entries) {
    const unlisted = entries.length - LISTED_ENTRIES_MAX;
    return entries.length === 0 ? muted('none') : h('ul', {},
        entries.slice(0, LISTED_ENTRIES_MAX).map(({ who, token, shared }) =>
            h('li', {}, visible(who), ' ', muted(`· ${shared ? 'shared, ' : ''}token ${token}`))),
        unlisted > 0 && h('li', {}, muted(`and ${number(unlisted)} more`)));
}

export const mountLocks = polledView(async () => {
    const { locks, more } = await api.get('locks');
    const whenEmpty = 'No lock, semaphore, election or barrier is in use.';
    return [table(locks, lock => `${lock.kind}/${lock.name}`, whenEmpty, [
        { title: 'Name', cell: lock => visible(lock.name) },
        { title: 'Kind', cell: lock => lock.kind },
        { title: 'Holders', kind: 'long', cell: lock => participants(lock.entries.filter(entry => entry.holds)) },
        { title: 'Waiters', kind: 'long', cell: lock => participants(lock.entries.filter(entry => !entry.holds)) },
    ]), truncationNote(more || locks.some(lock => lock.more))];
});

/** @param {{name: string}} queue */
function queueCell({ name }) {
    return h('a', { href: link('coordination', { view: 'queues', space: `queue/${name}` }) }, visible(name));
}

/** @param {{name: string, failed: number}} queue */
function failedCell({ name, failed }) {
    const href = link('coordination', { view: 'queues', failed: name });
    return failed > 0 ? h('a', { href }, badge(`${number(failed)} failed`, 'bad')) : '0';
}

export const mountQueues = polledView(async () => {
    const { queues, more } = await api.get('queues');
    const whenEmpty = ['There are no queues. ', h('code', {}, 'shoal queue push'), ' creates one.'];
    return [table(queues, queue => queue.name, whenEmpty, [
        { title: 'Queue', cell: queueCell },
        { title: 'Waiting', kind: 'number', cell: queue => number(queue.waiting) },
        { title: 'Taken', kind: 'number', cell: queue => number(queue.taken) },
        { title: 'Failed', kind: 'number', cell: failedCell },
    ]), truncationNote(more)];
});

export const mountServices = polledView(async () => {
    const { services, more } = await api.get('services');
    const rows = services.flatMap(({ name, instances }) => instances.map(instance => ({ name, ...instance })));
    const whenEmpty = ['There are no services. ', h('code', {}, 'shoal service register'), ' adds one.'];
    return [table(rows, row => `${row.name} ${row.address}`, whenEmpty, [
        { title: 'Service', cell: row => visible(row.name) },
        { title: 'Address', kind: 'long', cell: row => visible(row.address) },
        { title: 'State', cell: ({ state }) => badge(state, state === 'passing' ? 'good' : 'bad') },
        { title: 'Weight', kind: 'number', cell: row => number(row.weight) },
        { title: 'Last check', kind: 'long', cell: row => row.reason ? lines(withoutEscapes(row.reason)) : '–' },
    ]), truncationNote(more || services.some(service => service.more))];
});
