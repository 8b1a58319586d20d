/** Applies a change to many files, one request for each. */
import { api } from '../lib/api.js';
import { render } from '../lib/dom.js';
import { count, errorText, visible } from '../lib/format.js';
import { withBucket } from '../lib/rights.js';
import { isFolder } from './entry.js';

/** @import { StoredFile } from '../lib/types.js' */

const PARALLEL_REQUESTS = 4;
const LISTED_AT_ONCE = 1000;

/**
 * Yields the pages of a listing.
 * @param {import('../lib/api.js').Query} query
 * @returns {AsyncGenerator<{files: StoredFile[], more: boolean}>}
 */
export async function* listing(query) {
    /** @type {string | null} */
    let after = null;
    do {
        /** @type {import('../lib/types.js').Reads['files']} */
        const page = await api.get('files', { ...query, after, limit: LISTED_AT_ONCE });
        after = page.next;
        yield { files: page.files.map(file => ({ ...file, name: withBucket(file.name) })), more: after !== null };
    } while (after !== null);
}

/** It continues after a failure, and stops when its progress element leaves the document. */
export class Batch {
    /** The files that were changed, without the entries of folders. */
    done = 0;

    #failed = 0;
    #firstFailure = '';
    #progress;

    /** @param {HTMLElement} progress */
    constructor(progress) {
        this.#progress = progress;
    }

    get stopped() {
        return !this.#progress.isConnected;
    }

    /**
     * @template {{name: string}} T
     * @param {T[]} files
     * @param {(file: T) => Promise<unknown>} change
     */
    async each(files, change, workers = PARALLEL_REQUESTS) {
        const shared = files.values();
        await Promise.all(Array.from({ length: workers }, async () => {
            for (const file of shared) {
                if (this.stopped) {
                    return;
                }
                try {
                    await change(file);
                    this.done += isFolder(file.name) ? 0 : 1;
                } catch (error) {
                    this.#failed++;
                    this.#firstFailure ||= `${visible(file.name)}: ${errorText(error)}`;
                }
                render(this.#progress, `${count(this.done, 'file')} done`);
            }
        }));
    }

    /**
     * Changes the selected files, and all files in the selected folders. Returns the entries that folders have for
     * their own metadata, which `put -r` and a mount store, the deepest first. The listing ends before the first
     * change, because a move or a copy can add names to a selected folder.
     * @param {StoredFile[]} selected
     * @param {(file: StoredFile) => Promise<unknown>} change
     */
    async eachFile(selected, change) {
        const entries = selected.filter(({ name }) => !isFolder(name));
        for (const { name: prefix } of selected.filter(({ name }) => isFolder(name))) {
            for await (const { files } of listing({ prefix, recursive: true })) {
                entries.push(...files);
                render(this.#progress, `${count(entries.length, 'name')} found`);
                if (this.stopped) {
                    return [];
                }
            }
        }
        await this.each(entries.filter(({ name }) => !isFolder(name)), change);
        return entries.filter(({ name }) => isFolder(name)).reverse();
    }

    /** Throws if a change has failed. */
    check() {
        if (this.#failed > 0) {
            throw new Error(`${count(this.#failed, 'file')} failed, the first was ${this.#firstFailure}`);
        }
    }
}
