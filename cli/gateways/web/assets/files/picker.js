/** Collects local files for an upload, from the browser's file chooser or by drag and drop. */
import { h } from '../lib/dom.js';
import { visible } from '../lib/format.js';
import { beginUploads, enqueue, recordFailure } from './uploads.js';

/**
 * @param {string} folder The destination.
 * @param {boolean} wholeFolder
 */
export function pickFiles(folder, wholeFolder) {
    const input = h('input', { type: 'file', multiple: true, webkitdirectory: wholeFolder });
    input.onchange = () => {
        beginUploads();
        for (const file of input.files ?? []) {
            enqueue(folder + (file.webkitRelativePath || file.name), file);
        }
    };
    input.click();
}

/**
 * @param {FileSystemDirectoryEntry} directory
 * @returns {AsyncGenerator<FileSystemEntry>}
 */
async function* entriesOf(directory) {
    const reader = directory.createReader();
    // Each call returns only a part of the entries, 100 in Chromium.
    for (;;) {
        /** @type {FileSystemEntry[]} */
        const batch = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
        if (batch.length === 0) {
            return;
        }
        yield* batch;
    }
}

/**
 * @param {string} folder
 * @param {FileSystemEntry} entry
 * @param {AbortSignal} cancelled
 */
async function enqueueTree(folder, entry, cancelled) {
    const name = folder + entry.name;
    try {
        if (entry.isDirectory) {
            for await (const child of entriesOf(/** @type {FileSystemDirectoryEntry} */ (entry))) {
                if (cancelled.aborted) {
                    return;
                }
                await enqueueTree(`${name}/`, child, cancelled);
            }
        } else {
            enqueue(name, await new Promise((resolve, reject) =>
                /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject)));
        }
    } catch (error) {
        recordFailure(name, error);
    }
}

/**
 * Makes the whole window a drop target.
 * @param {string} folder The destination.
 * @param {() => boolean} isAllowed
 * @param {AbortSignal} signal
 */
export function acceptDrops(folder, isAllowed, signal) {
    const overlay = h('div', { class: 'drop' }, h('p', {}, `Drop to upload to ${visible(folder)}`));
    signal.addEventListener('abort', () => overlay.remove());
    document.addEventListener('dragenter', event => {
        if (isAllowed() && event.dataTransfer?.types.includes('Files') && !overlay.isConnected) {
            document.body.append(overlay);
        }
    }, { signal });
    overlay.ondragleave = () => overlay.remove();
    document.addEventListener('dragover', event => event.preventDefault(), { signal });
    document.addEventListener('drop', event => {
        event.preventDefault();
        overlay.remove();
        if (!isAllowed()) {
            return;
        }
        for (const item of event.dataTransfer?.items ?? []) {
            const entry = item.webkitGetAsEntry();
            if (entry) {
                enqueueTree(folder, entry, beginUploads());
            }
        }
    }, { signal });
}
