/** One folder: its entries, its removed files, or the old versions of its files. */
import { bucketName, findBucket } from '../lib/buckets.js';
import { h, render } from '../lib/dom.js';
import { count, number, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { mayUploadTo } from '../lib/rights.js';
import { link, updateRoute } from '../lib/route.js';
import { searchField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { reportErrors } from '../ui/toast.js';
import { breadcrumbs, button, empty, pageHeader, tabs } from '../ui/widgets.js';
import { listing } from './batch.js';
import { bucketBadges } from './buckets.js';
import { checkPath, isFolder } from './entry.js';
import { EntryList } from './entry_list.js';
import { lastRemoval } from './last_removal.js';
import { acceptDrops, pickFiles } from './picker.js';
import { publicUrl } from './public_url.js';
import { restoreFiles } from './removal.js';
import { onUploaded } from './uploads.js';

/** @import { Context, StoredFile } from '../lib/types.js' */
/** @import { Listed } from './entry_list.js' */

/** The swarm lists names in byte order, so any other order needs all of them. A request returns up to 1,000. */
const REQUESTS_MAX = 50;

/** @type {{listed: Listed, title: string, query: Record<string, number>, whenEmpty: string}[]} */
const VIEWS = [
    { listed: 'current', title: 'Current', query: {}, whenEmpty: 'This folder is empty.' },
    { listed: 'removed', title: 'Removed', query: { removed: 1 }, whenEmpty: 'No removed file can be restored here.' },
    {
        listed: 'replaced',
        title: 'Old versions',
        query: { replaced: 1 },
        whenEmpty: 'No old version can be restored here.',
    },
];

/**
 * @param {import('../lib/api.js').Query} query
 * @param {AbortSignal} signal
 */
async function loadEntries(query, signal) {
    /** @type {StoredFile[]} */
    const entries = [];
    let requests = 0;
    for await (const { files, more } of listing(query)) {
        entries.push(...files);
        if (more && (++requests === REQUESTS_MAX || signal.aborted)) {
            return { entries, cut: true };
        }
    }
    return { entries, cut: false };
}

/** @param {string} folder */
function trail(folder) {
    const parts = folder.slice(0, -1).split('/');
    return breadcrumbs([['Files', link('files')], ...parts.map((part, index) =>
        /** @type {[string, string]} */ ([part, link('files', { path: `${parts.slice(0, index + 1).join('/')}/` })]))]);
}

/** @param {string} folder */
function newFolder(folder) {
    openForm({
        title: 'New folder',
        body: textField('name', 'Name', { required: true, hint: 'The folder is kept once it holds a file.' }),
        confirm: 'Open',
        submit: async ({ name }) => {
            const path = name.replace(/^\/+|\/+$/g, '');
            checkPath(path);
            location.hash = link('files', { path: folder + path });
        },
    });
}

/**
 * @param {string} folder
 * @param {() => void} onChange
 */
function undoButton(folder, onChange) {
    const files = lastRemoval();
    const label = `Undo last removal (${count(files.filter(({ name }) => !isFolder(name)).length, 'file')})`;
    return files.some(({ name }) => name.startsWith(folder))
        && button(label, reportErrors(() => restoreFiles(files, onChange)));
}

/**
 * @param {HTMLElement} root
 * @param {Context} context
 * @param {string} folder It ends with a slash.
 */
export function mountFolder(root, { session, params, signal }, folder) {
    const view = VIEWS.find(({ listed }) => params.has(listed)) ?? VIEWS[0];
    const list = new EntryList({ session, folder, listed: view.listed, onChange: () => refresh() });
    // An update reuses elements by their position, so a new mark must not shift the buttons beside it.
    const marks = h('div', { class: 'controls' });
    const actions = h('div', { class: 'controls' });
    const address = h('p', { class: 'footnote' });
    const note = h('p', { class: 'footnote' });
    const search = searchField('Name starts with', () => {
        if (!signal.aborted) {
            updateRoute({ search: search.value || null, page: null }, false);
            refresh();
        }
    });
    search.value = params.get('search') ?? '';
    const views = tabs(VIEWS.map(each => [each.title, link('files', { path: folder, ...each.query }), each === view]));
    const content = h('section', { class: 'card files' },
        h('header', {}, views, h('div', { class: 'controls' }, search, button('Refresh', () => refresh()))),
        address, note, list.element);
    root.append(pageHeader(trail(folder), marks, actions), content);

    let uploads = false;
    const refresh = poll(signal, ON_DEMAND, async () => {
        const typed = search.value;
        const bucket = await findBucket(folder);
        if (!bucket) {
            uploads = false;
            [marks, actions, address].forEach(element => render(element));
            render(list.element, empty(`There is no bucket named “${visible(bucketName(folder))}”. `,
                h('a', { href: link('files') }, 'Show all buckets')));
            return;
        }
        const { entries, cut } = await loadEntries({ prefix: folder + typed, ...view.query }, signal);
        uploads = view.listed === 'current' && mayUploadTo(session, folder, bucket);
        render(marks, bucketBadges(bucket), undoButton(folder, refresh));
        render(actions, uploads && [
            button('New folder', () => newFolder(folder)),
            button('Upload folder', () => pickFiles(folder, true)),
            button('Upload files', () => pickFiles(folder, false), 'primary'),
        ]);
        render(address, bucket.public && ['Public files are at ', ...publicUrl(session, folder)]);
        render(note, cut && `These are only the first ${number(entries.length)} names. Type the start of any other.`);
        // A folder that `put -r` has stored has an entry for its own metadata.
        list.show(entries.filter(file => file.name !== folder), bucket,
            typed !== '' ? `No name starts with “${visible(typed)}”.`
                : `${view.whenEmpty}${uploads ? ' Drop files or folders here to upload them.' : ''}`);
    });
    onUploaded(refresh, signal);
    acceptDrops(folder, () => uploads, signal);
}
