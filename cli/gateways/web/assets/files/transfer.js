/** Renames, moves and copies files and folders inside the swarm. None of these replaces a file. */
import { api, hasCode } from '../lib/api.js';
import { bucketName, requireBucket } from '../lib/buckets.js';
import { h, render } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { checkField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { warning } from '../ui/widgets.js';
import { Batch } from './batch.js';
import { baseName, checkPath, describe, isFolder } from './entry.js';

/** @import { Bucket, StoredFile } from '../lib/types.js' */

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

/** @param {Bucket} bucket Returns the effects of its rules on the files that arrive from another one. */
function effectsOf({ name, public: isPublic, expires }) {
    return [
        isPublic && `Bucket ${name} is public, so others may read the files there.`,
        expires && `Bucket ${name} has expiry rules, which may delete the files there.`,
    ].flatMap(effect => effect || []);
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
    const caution = h('div');
    const hint = 'BUCKET/ or BUCKET/FOLDER/. The bucket must exist, but the folder may be new.';
    openForm({
        title: `${verb} ${describe(selected)}`,
        body: [textField('to', 'To the folder', { value: folder, required: true, hint }), caution, progress],
        confirm: verb,
        submit: async values => {
            const to = `${values.to.replace(/^(s3:)?\/+|\/+$/g, '')}/`;
            checkPath(to);
            const bucket = await requireBucket(to);
            const effects = bucket.name === bucketName(folder) ? [] : effectsOf(bucket);
            const consent = `accepts-${bucket.name}`;
            if (effects.length > 0 && !values[consent]) {
                render(caution, effects.map(effect => warning(effect)), checkField(consent, `${verb} them anyway`));
                throw new Error('confirm this destination, or choose another');
            }
            await transfer(route, selected, { from: folder, to }, progress).finally(onChange);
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
            checkPath(name);
            const to = folder + name + (isFolder(entry.name) ? '/' : '');
            await transfer('move', [entry], { from: entry.name, to }, progress).finally(onChange);
        },
    });
}
