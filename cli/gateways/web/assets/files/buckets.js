/** The list of buckets. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { count, number, size } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { isAdmin, mayChangeAnything } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { openForm } from '../ui/form.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, button, muted, pageHeader, placeholder, usageBar } from '../ui/widgets.js';
import { createBucket, editSettings, showSettings } from './bucket_settings.js';
import { entryLabel } from './entry.js';

/** @import { Bucket, Context } from '../lib/types.js' */

const STALLED = 'No S3 gateway applies the expiry rules at present, so no file expires.';

/**
 * @param {Bucket} bucket
 * @param {() => void} onChange
 */
function confirmRemoval({ name }, onChange) {
    openForm({
        title: `Remove ${name}`,
        body: h('p', {}, 'This removes the empty bucket with its settings, its S3 rules and its incomplete uploads. ',
            'It cannot be undone.'),
        confirm: 'Remove',
        danger: true,
        submit: () => api.delete('buckets', { name }).then(onChange),
    });
}

/** @param {Bucket} bucket */
function nameCell(bucket) {
    const { name, expire_days: days } = bucket;
    return h('div', { class: 'check badges' },
        h('a', { href: link('files', { path: `${name}/` }) }, entryLabel('bucket', name)),
        bucket.public && badge('public', 'warn'),
        bucket.rules?.some(rule => rule.kind === 'website') && badge('website', 'warn'),
        bucket.expires && badge(days ? `expires after ${count(days, 'day')}` : 'has expiry rules', 'warn'),
        bucket.settings['object-lock'] !== 'off' && badge('object lock', 'idle'),
        (bucket.public === null || bucket.expires === null) && badge('rules unknown', 'idle'));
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
            mayChangeAnything(session) && button('New bucket', () => createBucket(isAdmin(session)), 'primary')),
        h('section', { class: 'card' }, list));

    const refresh = poll(signal, ON_DEMAND, async () => {
        const { buckets, more, expiry_stalled: stalled } = await api.get('buckets');
        /** @param {Bucket} bucket */
        const openSettings = bucket => isAdmin(session) ? editSettings(bucket, refresh) : showSettings(bucket);
        render(list, pageOf(pager, buckets, rows => table(rows, bucket => bucket.name, 'There are no buckets yet.', [
            { title: 'Bucket', cell: nameCell },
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
                    && button('Remove', () => confirmRemoval(bucket, refresh), 'quiet danger', bucket.name),
                    button('Settings', () => openSettings(bucket), 'quiet', bucket.name),
                ],
            },
        ])), truncationNote(more), stalled && h('p', { class: 'footnote' }, STALLED));
    });
}
