/** The upload queue and its panel. Uploads continue while the user opens other pages of the dashboard. */
import { ApiError, api, hasCode, loginEnded, putContent } from '../lib/api.js';
import { bucketName, findBucket } from '../lib/buckets.js';
import { byId, h, render } from '../lib/dom.js';
import { count, errorText, number, size, visible } from '../lib/format.js';
import { openForm, openWhenRead } from '../ui/form.js';
import { bar, button, muted, warning } from '../ui/widgets.js';
import { keepsVersions } from './retention.js';

/** @typedef {{name: string, file: File, replace: boolean}} Upload */
/** @typedef {ReturnType<typeof newBatch>} Batch */

/** A browser opens six connections to a server, and the pages need some too. */
const PARALLEL_UPLOADS = 3;
/** The name of a larger file is looked up first, so that it is not sent in vain. */
const UNCHECKED_BYTES_MAX = 64 * 1024;
const LISTED_NAMES_MAX = 5;
const REDRAW_MS = 100;

/** The uploads since the panel was opened. */
function newBatch() {
    return {
        /** @type {Upload[]} */
        queue: [],
        started: 0,
        /** @type {Map<Upload, number>} The bytes that each running upload has sent. */
        running: new Map(),
        stored: 0,
        totalBytes: 0,
        endedBytes: 0,
        /** @type {Upload[]} Their names are in use. */
        conflicts: [],
        /** @type {{name: string, cause: string, upload?: Upload}[]} */
        failures: [],
        cancel: new AbortController(),
    };
}

const idle = new EventTarget();
let batch = newBatch();
let redrawTimer = 0;

/**
 * @param {Batch} owner
 * @param {Upload} upload
 */
async function store({ running, cancel }, upload) {
    const { name, file, replace } = upload;
    if (!replace && file.size > UNCHECKED_BYTES_MAX && await api.get('file', { name }).catch(() => null)) {
        throw new ApiError('EXISTS', 'the name is in use');
    }
    await putContent({ name, if_absent: !replace }, file, sentBytes => {
        running.set(upload, sentBytes);
        redrawSoon();
    }, cancel.signal);
}

/** @param {Batch} owner A cancelled batch may have been replaced before its uploads end. */
async function runNext(owner) {
    const { queue, running, cancel } = owner;
    if (running.size === PARALLEL_UPLOADS || owner.started === queue.length || cancel.signal.aborted) {
        return;
    }
    const upload = queue[owner.started++];
    running.set(upload, 0);
    try {
        await store(owner, upload);
        owner.stored++;
    } catch (error) {
        if (hasCode(error, 'EXISTS', 'PRECONDITION')) {
            owner.conflicts.push(upload);
        } else if (!cancel.signal.aborted) {
            owner.failures.push({ name: upload.name, cause: errorText(error), upload });
        }
    }
    running.delete(upload);
    owner.endedBytes += upload.file.size;
    runNext(owner);
    redrawSoon();
    if (running.size === 0) {
        idle.dispatchEvent(new Event('idle'));
    }
}

/** @param {Upload} upload */
function add(upload) {
    if (loginEnded.aborted) {
        return;
    }
    batch.queue.push(upload);
    batch.totalBytes += upload.file.size;
    runNext(batch);
    redrawSoon();
}

/**
 * @param {string} title
 * @param {string[]} lines
 * @param {HTMLElement | false} remedy
 */
function problem(title, lines, remedy) {
    return lines.length > 0 && h('div', { class: 'problem', 'data-key': remedy && remedy.textContent },
        h('header', {}, h('strong', {}, title), remedy),
        h('ul', {},
            lines.slice(0, LISTED_NAMES_MAX).map(line => h('li', {}, visible(line))),
            lines.length > LISTED_NAMES_MAX && h('li', {}, `and ${number(lines.length - LISTED_NAMES_MAX)} more`)));
}

/** It asks first if a replaced file would be lost. */
function replaceConflicts() {
    const owner = batch;
    const chosen = new Set(owner.conflicts);
    const names = [...new Set(owner.conflicts.map(({ name }) => bucketName(name)))];
    const title = `Replace ${count(chosen.size, 'file')}`;
    const replace = async () => {
        owner.conflicts = owner.conflicts.filter(upload => !chosen.has(upload));
        chosen.forEach(upload => add({ ...upload, replace: true }));
    };
    openWhenRead(title, () => Promise.all(names.map(findBucket)), buckets => {
        const forgetful = buckets.flatMap(bucket => bucket && !keepsVersions(bucket) ? bucket.name : []);
        if (forgetful.length === 0) {
            replace();
            return;
        }
        const body = forgetful.map(name =>
            warning(`Bucket ${name} keeps no old versions now, so its files are replaced for good.`));
        openForm({ title, body, confirm: 'Replace', danger: true, submit: replace });
    });
}

function retryFailures() {
    const { failures } = batch;
    batch.failures = failures.filter(({ upload }) => !upload);
    failures.forEach(({ upload }) => upload && add(upload));
}

function close() {
    if (batch.running.size === 0) {
        batch = newBatch();
        byId('uploads').hidden = true;
        byId('page').focus({ preventScroll: true });
    }
}

function redraw() {
    const { queue, started, running, stored, totalBytes, endedBytes, conflicts, failures, cancel } = batch;
    const busy = running.size > 0;
    const sentBytes = [...running.values()].reduce((sum, bytes) => sum + bytes, endedBytes);
    const title = busy
        ? `Uploading: ${count(queue.length - started + running.size, 'file')} left`
        : `${cancel.signal.aborted ? 'Cancelled after' : 'Uploaded'} ${count(stored, 'file')}`;
    redrawTimer = 0;
    window.onbeforeunload = busy ? event => event.preventDefault() : null;
    byId('uploads').hidden = queue.length + failures.length === 0;
    render(byId('uploads'),
        h('header', {},
            h('h2', {}, title),
            busy ? button('Cancel', () => cancel.abort(), 'quiet') : button('Close', close, 'quiet')),
        busy && [
            bar('Upload progress', sentBytes / totalBytes),
            h('p', { class: 'clip' }, muted(`${size(sentBytes)} of ${size(totalBytes)} · `),
                visible([...running.keys()][0].name)),
        ],
        problem(`${count(conflicts.length, 'file')} skipped: the name is in use`, conflicts.map(({ name }) => name),
            !cancel.signal.aborted && button('Replace', replaceConflicts)),
        problem(`${count(failures.length, 'file')} failed`, failures.map(({ name, cause }) => `${name}: ${cause}`),
            !cancel.signal.aborted && failures.some(({ upload }) => upload) && button('Retry', retryFailures)));
}

function redrawSoon() {
    redrawTimer ||= setTimeout(redraw, REDRAW_MS);
}

loginEnded.addEventListener('abort', () => {
    batch.cancel.abort();
    batch = newBatch();
    redraw();
});

/** Call this before adding files. The signal fires if the user cancels, and the caller must then add no more. */
export function beginUploads() {
    if (batch.cancel.signal.aborted) {
        batch = newBatch();
    }
    return batch.cancel.signal;
}

/**
 * Uploads a file. If the name is in use, the panel offers to replace it.
 * @param {string} name
 * @param {File} file
 */
export function enqueue(name, file) {
    add({ name, file, replace: false });
}

/**
 * @param {string} name A local file or folder that cannot be read.
 * @param {unknown} error
 */
export function recordFailure(name, error) {
    if (loginEnded.aborted) {
        return;
    }
    batch.failures.push({ name, cause: errorText(error) });
    redrawSoon();
}

/**
 * @param {() => void} handler Runs whenever the queue has become empty.
 * @param {AbortSignal} signal
 */
export function onUploaded(handler, signal) {
    idle.addEventListener('idle', handler, { signal });
}
