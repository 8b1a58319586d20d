/** Deletes old versions permanently. No request here can delete a current file. */
import { api, hasCode } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count, dateTime, visible } from '../lib/format.js';
import { openForm } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { Batch, listing } from './batch.js';
import { baseName, describe } from './entry.js';
import { forgetRemoval } from './last_removal.js';

/** @import { StoredFile } from '../lib/types.js' */

const CONFIRM = 'Delete permanently';
const NO_UNDO = 'Even an admin cannot restore it afterwards. Copies under other names and in backups stay.';

/** @param {{name: string, version: string}} old It may have expired meanwhile. */
function eraseVersion({ name, version }) {
    return api.delete('versions', { name, version })
        .catch(error => hasCode(error, 'NOT_FOUND') || Promise.reject(error));
}

/**
 * Erases a version and all older ones. Newer ones stay, because the user has not seen them. The delete markers of a
 * removed file go last, because the version below them would become current.
 * @param {StoredFile} newest
 */
async function eraseHistory({ name, version }) {
    for (;;) {
        const { versions, more } = await api.get('versions', { name });
        const at = versions.findIndex(old => old.version === version && (old.kept || old.marker));
        if (at < 0 || (more && at + 1 === versions.length)) {
            throw new Error('it has changed since it was listed');
        }
        for (const older of versions.slice(at + 1)) {
            await eraseVersion(older);
        }
        if (!more) {
            const newer = versions.slice(0, at);
            for (const last of [versions[at], ...newer.every(old => old.marker) ? newer : []]) {
                await eraseVersion(last);
            }
            return;
        }
    }
}

/**
 * @param {StoredFile[]} selected The newest old version of each name.
 * @param {boolean} removed Whether those names have no current file.
 * @param {() => void} onChange
 */
export function confirmErasure(selected, removed, onChange) {
    const progress = h('p', { class: 'muted' });
    const scope = removed ? 'This deletes each file with all its versions.'
        : 'This deletes all old versions of each file. The current version stays.';
    let left = selected;
    openForm({
        title: `Delete ${removed ? '' : 'the old versions of '}${describe(selected)} permanently`,
        body: [h('p', {}, scope), h('p', {}, NO_UNDO), progress],
        confirm: CONFIRM,
        danger: true,
        submit: async () => {
            const batch = new Batch(progress);
            const erased = new Set();
            await batch.each(left, file => eraseHistory(file).then(() => erased.add(file)));
            left = left.filter(file => !erased.has(file));
            forgetRemoval([...erased]);
            onChange();
            batch.check();
            toast(`Deleted ${removed ? '' : 'the old versions of '}${count(batch.done, 'file')} permanently.`);
        },
    });
}

/**
 * @param {StoredFile} old
 * @param {() => void} onChange
 */
export function confirmVersionErasure(old, onChange) {
    openForm({
        title: `Delete a version of ${visible(baseName(old.name))} permanently`,
        body: h('p', {}, `This deletes the version that was stored at ${dateTime(old.modified)}. ${NO_UNDO}`),
        confirm: CONFIRM,
        danger: true,
        submit: () => eraseVersion(old).then(onChange),
    });
}

/**
 * Throws unless it has erased all removed files of the bucket.
 * @param {string} bucket
 * @param {HTMLElement} progress
 */
export async function eraseRemovedFiles(bucket, progress) {
    const batch = new Batch(progress);
    for await (const { files } of listing({ prefix: `${bucket}/`, removed: true, markers: true })) {
        await batch.each(files, eraseHistory);
        if (batch.stopped) {
            throw new Error(`the removal of ${bucket} was cancelled after ${count(batch.done, 'file')}`);
        }
    }
    batch.check();
}
