/** Renames, moves and copies files and folders inside the swarm. None of these replaces a file. */
import { api, hasCode } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { Batch } from './batch.js';
import { baseName, describe, isFolder } from './entry.js';

/** @import { StoredFile } from '../lib/types.js' */

/**
 * Gives each name that begins with `from` the beginning `to`.
 * @param {'move' | 'copy'} route
 * @param {StoredFile[]} selected
 * @param {{from: string, to: string}} change
 * @param {HTMLElement} progress
 */
async function transfer(route, selected, { from, to }, progress) {
    /** @param {string} name */
    const target = name => to + name.slice(from.length);
    if (selected.some(({ name }) => isFolder(name) ? target(name).startsWith(name) : target(name) === name)) {
        throw new Error('the destination must differ from the source, and must not lie inside it');
    }
    /** @type {(via: string, name: string) => Promise<unknown>} */
    const send = (via, name) => api.post(via, { from: name, to: target(name), if_absent: true });
    const batch = new Batch(progress);
    const folders = await batch.eachFile(selected, ({ name }) => send(route, name).catch(error => {
        throw hasCode(error, 'EXISTS', 'PRECONDITION') ? new Error('its new name is in use') : error;
    }));
    batch.check();
    await batch.each(folders, async ({ name }) => {
        await send('copy', name).catch(error => hasCode(error, 'EXISTS', 'PRECONDITION') || Promise.reject(error));
        await (route === 'move' && api.delete('file', { name }));
    }, 1);
    batch.check();
    toast(`${route === 'move' ? 'Moved' : 'Copied'} ${count(batch.done, 'file')}.`);
}

/**
 * @param {'move' | 'copy'} route
 * @param {string} folder It has the selected entries.
 * @param {StoredFile[]} selected
 * @param {() => void} onChange
 */
export function askDestination(route, folder, selected, onChange) {
    const verb = route === 'move' ? 'Move' : 'Copy';
    const progress = h('p', { class: 'muted' });
    const hint = 'BUCKET/ or BUCKET/FOLDER/. A new folder is created.';
    openForm({
        title: `${verb} ${describe(selected)}`,
        body: [textField('to', 'To the folder', { value: folder, required: true, hint }), progress],
        confirm: verb,
        submit: values => {
            const to = `${values.to.replace(/^(s3:)?\/+|\/+$/g, '')}/`;
            return transfer(route, selected, { from: folder, to }, progress).finally(onChange);
        },
    });
}

/**
 * @param {string} folder
 * @param {StoredFile} entry
 * @param {() => void} onChange
 */
export function askNewName(folder, entry, onChange) {
    const progress = h('p', { class: 'muted' });
    const value = baseName(entry.name).replace(/\/$/, '');
    openForm({
        title: `Rename ${describe([entry])}`,
        body: [textField('name', 'New name', { value, required: true }), progress],
        confirm: 'Rename',
        submit: async ({ name }) => {
            if (name === '' || name.includes('/')) {
                throw new Error('give a name without a slash; Move changes the folder');
            }
            const to = folder + name + (isFolder(entry.name) ? '/' : '');
            await transfer('move', [entry], { from: entry.name, to }, progress).finally(onChange);
        },
    });
}
