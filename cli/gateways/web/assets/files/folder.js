/** One folder: its entries, or its removed files. */
import { api, hasCode } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { count, number, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { mayUploadTo } from '../lib/rights.js';
import { link, updateRoute } from '../lib/route.js';
import { searchField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { reportErrors } from '../ui/toast.js';
import { badge, breadcrumbs, button, empty, pageHeader, tabs } from '../ui/widgets.js';
import { listing } from './batch.js';
import { isFolder } from './entry.js';
import { EntryList } from './entry_list.js';
import { lastRemoval } from './last_removal.js';
import { acceptDrops, pickFiles } from './picker.js';
import { restoreFiles } from './removal.js';
import { onUploaded } from './uploads.js';

/** @import { Context, StoredFile } from '../lib/types.js' */

/** The swarm lists names in byte order, so any other order needs all of them. A request returns up to 1,000. */
const REQUESTS_MAX = 50;

/**
 * @param {string} prefix
 * @param {boolean} removed
 * @param {AbortSignal} signal
 */
async function loadEntries(prefix, removed, signal) {
    /** @type {StoredFile[]} */
    const entries = [];
    let requests = 0;
    for await (const { files, more } of listing({ prefix, removed })) {
        entries.push(...files);
        if (more && (++requests === REQUESTS_MAX || signal.aborted)) {
            return { entries, cut: true };
        }
    }
    return { entries, cut: false };
}

/** @param {string} name Returns undefined if there is no such bucket. */
function findBucket(name) {
    return api.get('buckets', { name }).then(({ buckets }) => buckets.at(0),
        error => hasCode(error, 'INVALID') ? undefined : Promise.reject(error));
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
            location.hash = link('files', { path: folder + name.replace(/^\/+|\/+$/g, '') });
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
    const removed = params.has('removed');
    const [bucketName] = folder.split('/');
    const uploads = !removed && mayUploadTo(session, folder);
    const list = new EntryList({ session, folder, removed, onChange: () => refresh() });
    const actions = h('div', { class: 'controls' });
    const note = h('p', { class: 'footnote' });
    const search = searchField('Name starts with', () => {
        if (!signal.aborted) {
            updateRoute({ search: search.value || null, page: null }, false);
            refresh();
        }
    });
    search.value = params.get('search') ?? '';
    const views = tabs([
        ['Current', link('files', { path: folder }), !removed],
        ['Removed', link('files', { path: folder, removed: 1 }), removed],
    ]);
    const content = h('section', { class: 'card files' },
        h('header', {}, views, h('div', { class: 'controls' }, search, button('Refresh', () => refresh()))),
        note, list.element);
    root.append(pageHeader(trail(folder), actions), content);

    const refresh = poll(signal, ON_DEMAND, async () => {
        const typed = search.value;
        const bucket = await findBucket(bucketName);
        if (!bucket) {
            render(content, empty(`There is no bucket named “${visible(bucketName)}”. `,
                h('a', { href: link('files') }, 'Show all buckets')));
            return;
        }
        const { entries, cut } = await loadEntries(folder + typed, removed, signal);
        render(actions, bucket.public && badge('public bucket', 'warn'), undoButton(folder, refresh), uploads && [
            button('New folder', () => newFolder(folder)),
            button('Upload folder', () => pickFiles(folder, true)),
            button('Upload files', () => pickFiles(folder, false), 'primary'),
        ]);
        render(note, cut && `These are only the first ${number(entries.length)} names. Type the start of any other.`);
        // A folder that `put -r` has stored has an entry for its own metadata.
        list.show(entries.filter(file => file.name !== folder), bucket,
            typed !== '' ? `No name starts with “${visible(typed)}”.`
                : removed ? 'No removed file can be restored here.'
                    : `This folder is empty.${uploads ? ' Drop files or folders here to upload them.' : ''}`);
    });
    onUploaded(refresh, signal);
    if (uploads) {
        acceptDrops(folder, signal);
    }
}
