/** Removes files and folders, and restores exactly the versions that were removed. */
import { api, hasCode } from '../lib/api.js';
import { requireBucket } from '../lib/buckets.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { openForm, openWhenRead } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { Batch } from './batch.js';
import { describe, isFolder } from './entry.js';
import { forgetRemoval, rememberRemoval } from './last_removal.js';
import { describeRetention, keepsVersions } from './retention.js';

/** @import { Bucket, Session, StoredFile } from '../lib/types.js' */
/** @import { Removed } from './last_removal.js' */

/** @param {Removed} file A file that has been stored under its name since then stays. */
function restore({ name, version }) {
    return api.post('undo', { name, version, if_absent: true }).catch(error => {
        throw hasCode(error, 'EXISTS', 'PRECONDITION') ? new Error('the name is in use again')
            : hasCode(error, 'NOT_FOUND') ? new Error('the bucket no longer keeps it') : error;
    });
}

/**
 * @param {Removed[]} files
 * @param {() => void} onChange
 */
export async function restoreFiles(files, onChange) {
    const progress = h('span', {}, 'Restoring…');
    const notice = toast(progress, { stays: true });
    const batch = new Batch(progress);
    /** @type {Removed[]} */
    const restored = [];
    await batch.each(files, file => restore(file).then(() => restored.push(file)));
    forgetRemoval(restored);
    notice.remove();
    onChange();
    batch.check();
    toast(`Restored ${count(batch.done, 'file')}.`);
}

/**
 * @param {number} done
 * @param {Removed[]} kept Those that this login can restore.
 * @param {boolean} adminRestores Whether the bucket keeps the others out of this login's reach.
 * @param {() => void} onChange
 */
function reportRemoval(done, kept, adminRestores, onChange) {
    const lost = done - kept.filter(({ name }) => !isFolder(name)).length;
    const loss = lost === done ? ' Nothing was kept.' : ` ${count(lost, 'file')} cannot be restored.`;
    const note = adminRestores ? ' An S3 key cannot undo this, but an admin can.' : loss;
    rememberRemoval(kept);
    toast(`Removed ${count(done, 'file')}.${lost > 0 ? note : ''}`,
        { undo: kept.length > 0 ? () => restoreFiles(kept, onChange) : undefined });
}

/**
 * A file is removed only if it is still the listed version.
 * @param {Session} session
 * @param {StoredFile[]} selected
 * @param {Bucket} bucket
 * @param {() => void} onChange
 */
function openRemoval(session, selected, bucket, onChange) {
    const progress = h('p', { class: 'muted' });
    const hasFolder = selected.some(({ name }) => isFolder(name));
    /** @type {Removed[]} A retry after a failure belongs to the same removal. */
    const kept = [];
    let removed = 0;
    /** @param {StoredFile} file */
    const remove = async ({ name, version }) => {
        const result = await api.delete('file', { name }, { 'If-Match': `"${version}"` }).catch(error => {
            throw hasCode(error, 'PRECONDITION') ? new Error('it has changed since it was listed') : error;
        });
        removed += isFolder(name) ? 0 : 1;
        if (result.kept !== false) {
            kept.push({ name, version });
        }
    };
    openForm({
        title: `Remove ${describe(selected)}`,
        body: [
            h('p', {}, hasFolder && 'A folder is removed with all its files. ', describeRetention(session, bucket)),
            progress,
        ],
        confirm: 'Remove',
        danger: true,
        submit: async () => {
            const batch = new Batch(progress);
            try {
                await batch.each(await batch.eachFile(selected, remove), remove, 1);
            } finally {
                if (removed + kept.length > 0) {
                    reportRemoval(removed, kept, session.s3_key && keepsVersions(bucket), onChange);
                }
                onChange();
            }
            batch.check();
        },
    });
}

/**
 * @param {Session} session
 * @param {StoredFile[]} selected They are in one bucket.
 * @param {() => void} onChange
 */
export function confirmRemoval(session, selected, onChange) {
    openWhenRead(`Remove ${describe(selected)}`, () => requireBucket(selected[0].name),
        bucket => openRemoval(session, selected, bucket, onChange));
}
