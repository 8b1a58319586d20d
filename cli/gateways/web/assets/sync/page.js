/** The machines that share folders with `shoal sync --two-way`. All their texts are untrusted. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { dateTime, duration, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, muted, pageHeader, placeholder } from '../ui/widgets.js';

/** @import { Page, SyncMachine } from '../lib/types.js' */

/** Each update lists the spaces of all arcs. */
const INTERVAL_MS = 10_000;

/** @param {SyncMachine} machine */
function lastSyncCell({ last_sync: time }) {
    const ageMs = Date.now() - Date.parse(time ?? '');
    return Number.isNaN(ageMs) ? muted('never') : [`${duration(ageMs)} ago`, h('small', {}, dateTime(time))];
}

/** @param {SyncMachine} machine */
function stateCell({ readable, needs_attention: needsAttention, state }) {
    if (readable && !needsAttention) {
        return badge(state, state === 'ok' ? 'good' : 'warn');
    }
    return [readable ? badge('needs attention', 'bad') : badge('unknown', 'warn'), h('small', {}, visible(state))];
}

/** @type {Page['mount']} */
export function mount(root, { signal }) {
    const list = placeholder();
    const whenEmpty = ['No machine shares a folder. ', h('code', {}, 'shoal sync --two-way'), ' adds one.'];
    root.append(pageHeader('Sync'), h('section', { class: 'card' }, list));
    poll(signal, INTERVAL_MS, async () => {
        const { machines, more } = await api.get('sync');
        machines.sort((a, b) => a.folder.localeCompare(b.folder) || a.machine.localeCompare(b.machine));
        render(list, table(machines, ({ folder, id }) => `${folder} ${id}`, whenEmpty, [
            { title: 'Machine', cell: ({ machine, id }) => [visible(machine) || '–', h('small', {}, visible(id))] },
            { title: 'Folder', cell: ({ folder }) => visible(folder) },
            { title: 'Directory', cell: ({ directory }) => visible(directory) || '–' },
            { title: 'Last sync', kind: 'time', cell: lastSyncCell },
            { title: 'State', kind: 'long', cell: stateCell },
        ]), truncationNote(more));
    });
}
