/** Removes and restores files and folders. */
import { ApiError, api, hasCode } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { count, errorText, visible } from '../lib/format.js';
import { withBucket } from '../lib/rights.js';
import { openForm } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { baseName } from './entry.js';

const PARALLEL_REQUESTS = 4;
const RETENTION = 'can be restored for as long as the bucket keeps old versions. The default is one hour.';

/** @param {string} name A removed file. A file that has been stored under this name since then stays. */
function undoRemoval(name) {
    return api.post('undo', { name, if_absent: true }).catch(error => {
        throw hasCode(error, 'EXISTS', 'PRECONDITION')
            ? new ApiError('EXISTS', `the name ${visible(baseName(name))} is in use again; open it to see its versions`)
            : error;
    });
}

/**
 * @param {string} name
 * @param {() => void} onChange
 */
export async function restoreFile(name, onChange) {
    await undoRemoval(name);
    toast(`Restored ${visible(baseName(name))}.`);
    onChange();
}

/**
 * It asks first, because a bucket may keep no old versions.
 * @param {string} name
 * @param {() => void} onChange
 */
export function confirmRemoveFile(name, onChange) {
    openForm({
        title: `Remove ${visible(baseName(name))}`,
        body: h('p', {}, `The file ${RETENTION}`),
        confirm: 'Remove',
        danger: true,
        submit: async () => {
            await api.delete('file', { name });
            toast(`Removed ${visible(baseName(name))}.`, { undo: () => restoreFile(name, onChange) });
            onChange();
        },
    });
}

/**
 * Applies `change` to each listed name, a page at a time. It continues after a failure, and throws at the end.
 * @param {import('../lib/api.js').Query} listing
 * @param {(name: string) => Promise<unknown>} change
 * @param {HTMLElement} progress The work stops when this element leaves the document.
 * @returns {Promise<number>} The number of changed files.
 */
async function changeEach(listing, change, progress) {
    let changed = 0;
    let failed = 0;
    let firstFailure = '';
    /** @param {IterableIterator<{name: string}>} files The workers share it. */
    const work = async files => {
        for (const { name } of files) {
            if (!progress.isConnected) {
                return;
            }
            try {
                await change(withBucket(name));
                changed += name.endsWith('/') ? 0 : 1;
            } catch (error) {
                if (!hasCode(error, 'NOT_FOUND')) {
                    failed++;
                    firstFailure ||= errorText(error);
                }
            }
            render(progress, `${count(changed, 'file')} done`);
        }
    };
    /** @type {string | null} */
    let after = null;
    do {
        /** @type {import('../lib/types.js').Reads['files']} */
        const page = await api.get('files', { ...listing, after });
        const files = page.files.values();
        await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, () => work(files)));
        after = page.next;
    } while (after !== null && progress.isConnected);
    if (failed > 0) {
        throw new Error(`${count(failed, 'file')} failed, the first with: ${firstFailure}`);
    }
    return changed;
}

/**
 * @param {string} folder
 * @param {() => void} onChange
 */
export function confirmRemoveFolder(folder, onChange) {
    const progress = h('p', { class: 'muted' });
    openForm({
        title: `Remove ${visible(folder)}`,
        body: [h('p', {}, `This removes all files in the folder and its subfolders. They ${RETENTION}`), progress],
        confirm: 'Remove all',
        danger: true,
        submit: () => changeEach({ prefix: folder, recursive: true }, name => api.delete('file', { name }), progress)
            .then(changed => toast(`Removed ${count(changed, 'file')}.`))
            .finally(onChange),
    });
}

/**
 * @param {string} prefix
 * @param {() => void} onChange
 */
export function confirmRestoreFolder(prefix, onChange) {
    const progress = h('p', { class: 'muted' });
    openForm({
        title: 'Restore all',
        body: [h('p', {}, `This restores every removed file whose name starts with ${visible(prefix)}.`), progress],
        confirm: 'Restore all',
        submit: () => changeEach({ prefix, removed: true }, undoRemoval, progress)
            .then(changed => toast(`Restored ${count(changed, 'file')}.`))
            .finally(onChange),
    });
}
