/** The list of buckets. */
import { api } from '../lib/api.js';
import { requireBucket } from '../lib/buckets.js';
import { h, render } from '../lib/dom.js';
import { count, number, size } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { isAdmin } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { checkField } from '../ui/fields.js';
import { openForm, openWhenRead } from '../ui/form.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, button, muted, pageHeader, placeholder, usageBar, warning } from '../ui/widgets.js';
import { createBucket, editSettings, showSettings } from './bucket_settings.js';
import { entryLabel } from './entry.js';
import { eraseRemovedFiles } from './erasure.js';
import { publicUrl } from './public_url.js';

/** @import { Bucket, Context, Session } from '../lib/types.js' */

/** Each update reads the rules of every bucket. */
const INTERVAL_MS = 30_000;
const STALLED = 'No S3 gateway applies the expiry rules at present, so no file expires.';

/** @param {string} name */
async function readEmptyBucket(name) {
    const bucket = await requireBucket(name);
    if (bucket.files > 0) {
        throw new Error(`the bucket has ${count(bucket.files, 'file')} now; remove them first`);
    }
    return bucket;
}

/**
 * @param {string} name
 * @param {() => void} onChange
 */
function confirmRemoval(name, onChange) {
    const title = `Remove ${name}`;
    const progress = h('p', { class: 'muted' });
    openWhenRead(title, () => readEmptyBucket(name), ({ kept_versions: kept, kept_size: bytes, layout }) => openForm({
        title,
        body: [
            h('p', {}, 'This removes the empty bucket with its settings, its S3 rules and its incomplete uploads. ',
                'The rights of S3 keys on it end. It cannot be undone.'),
            kept > 0 && warning(`It still keeps ${count(kept, 'version')} of removed files, with ${size(bytes)}.`),
            kept > 0 && checkField('erase', 'Delete them permanently'),
            progress,
        ],
        confirm: 'Remove',
        danger: true,
        submit: async values => {
            if (kept > 0 && !values.erase) {
                throw new Error('the bucket cannot be removed while it keeps these versions');
            }
            if (kept > 0 && layout !== 'fs') { // The old versions of a file system end with it.
                await readEmptyBucket(name);
                await eraseRemovedFiles(name, progress).finally(onChange);
            }
            await api.delete('buckets', { name }).finally(onChange);
        },
    }));
}

/** @param {Bucket} bucket Returns the marks of the rules that publish, delete or lock its files. */
export function bucketBadges(bucket) {
    const { expire_days: days } = bucket;
    return [
        bucket.public && badge('public', 'warn'),
        bucket.rules?.some(rule => rule.kind === 'website') && badge('website', 'warn'),
        bucket.expires && badge(days ? `expires after ${count(days, 'day')}` : 'has expiry rules', 'warn'),
        bucket.settings['object-lock'] !== 'off' && badge('object lock', 'idle'),
        (bucket.public === null || bucket.expires === null) && badge('rules unknown', 'idle'),
    ];
}

/**
 * @param {Session} session
 * @param {Bucket} bucket
 */
function nameCell(session, bucket) {
    const path = `${bucket.name}/`;
    return [
        h('div', { class: 'check badges' },
            h('a', { href: link('files', { path }) }, entryLabel('bucket', bucket.name)), bucketBadges(bucket)),
        ...bucket.public ? publicUrl(session, path) : [],
    ];
}

/** @param {Bucket} bucket */
function sizeCell({ size: used, size_max: quota }) {
    return quota > 0
        ? h('div', { class: 'usage' }, size(used), ' ', muted(`of ${size(quota)}`), usageBar(used, quota))
        : size(used);
}

/**
 * @param {HTMLElement} root
 * @param {Context} context
 */
export function mountBuckets(root, { session, signal }) {
    const list = placeholder();
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    root.append(
        pageHeader('Files',
            button('Refresh', () => refresh()),
            h('a', { class: 'button', href: link('files', { shares: 1 }) }, 'Share links'),
            session.creates_buckets && button('New bucket', () => createBucket(isAdmin(session)), 'primary')),
        h('section', { class: 'card' }, list));

    const refresh = poll(signal, INTERVAL_MS, async () => {
        const { buckets, more, expiry_stalled: stalled } = await api.get('buckets');
        /** @param {Bucket} bucket */
        const openSettings = ({ name }) => isAdmin(session) ? editSettings(name, refresh) : showSettings(name);
        render(list, pageOf(pager, buckets, rows => table(rows, bucket => bucket.name, 'There are no buckets yet.', [
            { title: 'Bucket', cell: bucket => nameCell(session, bucket) },
            { title: 'Files', kind: 'number', cell: bucket => number(bucket.files) },
            { title: 'Size', kind: 'number', cell: sizeCell },
            {
                title: 'Old versions',
                kind: 'number',
                cell: ({ kept_versions: n, kept_size: bytes }) => [number(n), n > 0 && muted(` · ${size(bytes)}`)],
            },
            {
                title: 'Actions',
                kind: 'actions',
                cell: bucket => [
                    isAdmin(session) && bucket.files === 0
                    && button('Remove', () => confirmRemoval(bucket.name, refresh), 'quiet danger', bucket.name),
                    button('Settings', () => openSettings(bucket), 'quiet', bucket.name),
                ],
            },
        ])), truncationNote(more), stalled && h('p', { class: 'footnote' }, STALLED));
    });
}
