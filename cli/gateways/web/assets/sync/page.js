/** The machines that share folders with `shoal sync --two-way`. All their texts are untrusted. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { dateTime, duration, number, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { withCommands } from '../lib/remedy.js';
import { mayChangeSpace } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { openForm } from '../ui/form.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, button, muted, pageHeader, placeholder } from '../ui/widgets.js';

/** @import { Page, SyncMachine } from '../lib/types.js' */

/** Each update lists the spaces of all arcs. */
const INTERVAL_MS = 10_000;

/** @type {Record<string, string | undefined>} No command has a text of the machine, which any member can write. */
const REMEDIES = {
    login: 'Create a ticket for it on Access, and run \'shoal sync --status .\' for the steps to log in again',
    hold: 'Run \'shoal sync --two-way --restore-held .\' to copy the files back, '
        + 'or \'shoal sync --two-way --allow-empty .\' to delete them',
    conflict: 'Compare each copy with its original, keep the right content there, and delete the copy',
};
const OTHER_REMEDY = 'Run \'shoal sync --status .\' for the files and the remedy';

/** @param {SyncMachine} machine */
function lastSyncCell({ last_sync: time }) {
    const ageMs = Date.now() - Date.parse(time ?? '');
    return Number.isNaN(ageMs) ? muted('never') : [`${duration(ageMs)} ago`, h('small', {}, dateTime(time))];
}

/**
 * @param {SyncMachine} machine
 * @param {string} kind
 */
function examples({ folder, problems, examples: all }, kind) {
    const paths = all.filter(({ problem }) => problem === kind);
    const unlisted = problems[kind] - paths.length;
    /** @param {string} path */
    const href = path => link('files', { path: (folder + path).replace(/[^/]*$/, '') });
    return paths.length > 0 && h('ul', {},
        paths.map(({ path, detail }) =>
            h('li', {}, h('a', { href: href(path) }, visible(path)), detail && muted(`: ${visible(detail)}`))),
        unlisted > 0 && h('li', {}, muted(`and ${number(unlisted)} more`)));
}

/** @param {SyncMachine} machine */
function advice(machine) {
    const kinds = Object.keys(machine.problems).filter(kind => machine.problems[kind] > 0);
    const named = kinds.filter(kind => REMEDIES[kind]);
    const place = visible(`On ${machine.machine || 'that machine'}, in ${machine.directory || 'its directory'}:`);
    /** @type {(paths: HTMLElement | false, remedy?: string) => HTMLElement} */
    const step = (paths, remedy = OTHER_REMEDY) =>
        h('div', { class: 'advice' }, h('strong', {}, place), paths, h('p', {}, withCommands(remedy)));
    return [
        ...named.map(kind => step(examples(machine, kind), REMEDIES[kind])),
        (named.length < kinds.length || kinds.length === 0) && step(false),
    ];
}

/** @param {SyncMachine} machine */
function stateCell(machine) {
    const { readable, needs_attention: needsAttention, state } = machine;
    if (readable && !needsAttention) {
        return badge(state, state === 'ok' ? 'good' : 'warn');
    }
    if (!readable) {
        return [badge('unknown', 'warn'), h('small', {}, visible(state))];
    }
    return [badge('needs attention', 'bad'), ' ', visible(state), ...advice(machine)];
}

/** @param {SyncMachine} machine */
function spaceOf({ folder }) {
    return `${folder}.shoal-sync`;
}

/**
 * @param {SyncMachine} machine
 * @param {() => void} onChange
 */
function confirmRemoval(machine, onChange) {
    openForm({
        title: `Remove ${visible(machine.machine || machine.id)} from the list`,
        body: h('p', {}, 'This removes only the row. The machine keeps its files and its access, and returns to the ',
            'list with its next sync. To end its access, revoke its client.'),
        confirm: 'Remove',
        danger: true,
        submit: () => api.delete('keys', { space: spaceOf(machine), key: machine.id }).then(onChange),
    });
}

/** @type {Page['mount']} */
export function mount(root, { session, signal }) {
    const list = placeholder();
    const whenEmpty = ['No machine shares a folder. ', h('code', {}, 'shoal sync --two-way'), ' adds one.'];
    root.append(pageHeader('Sync'), h('section', { class: 'card sync' }, list));
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const { machines, more } = await api.get('sync');
        machines.sort((a, b) => a.folder.localeCompare(b.folder) || a.machine.localeCompare(b.machine));
        render(list, table(machines, ({ folder, id }) => `${folder} ${id}`, whenEmpty, [
            { title: 'Machine', cell: ({ machine, id }) => [visible(machine) || '–', h('small', {}, visible(id))] },
            { title: 'Folder', cell: ({ folder }) => visible(folder) },
            { title: 'Directory', cell: ({ directory }) => visible(directory) || '–' },
            { title: 'Last sync', kind: 'time', cell: lastSyncCell },
            { title: 'State', kind: 'long', cell: stateCell },
            {
                title: 'Actions',
                kind: 'actions',
                cell: row => mayChangeSpace(session, spaceOf(row))
                    && button('Remove', () => confirmRemoval(row, refresh), 'quiet danger', row.machine || row.id),
            },
        ]), truncationNote(more));
    });
}
