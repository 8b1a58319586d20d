/** The buckets and their settings. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { number, size } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { isAdmin, mayChangeAnything } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table, truncationNote } from '../ui/table.js';
import { toast } from '../ui/toast.js';
import { badge, button, facts, muted, pageHeader, placeholder, usageBar } from '../ui/widgets.js';
import { entryLabel } from './entry.js';

/** @import { Bucket, Context } from '../lib/types.js' */

/** @type {Record<string, string | undefined>} The server decides which settings exist. A hint is optional. */
const HINTS = {
    versions: 'Old versions to keep of each file, from 0 to 100',
    keep: 'How long to keep an old version: 12h, 30d or forever',
    files: 'Limit for the number of files; 0 means none',
    size: 'Limit for the total size, such as 2TB; 0 means none',
    versioning: 'enabled or suspended. It cannot be turned off again.',
    'object-lock': 'on, governance:30d or compliance:7y. It cannot be turned off again.',
    class: 'replicated, or coded to store large files in less space',
    after: 'The age at which files are coded, such as 30d; 0 codes them as they are written',
    compress: 'zstd or none',
};

/**
 * @param {Bucket} bucket
 * @param {() => void} onChange
 */
function editSettings({ name, settings }, onChange) {
    openForm({
        title: `Settings of ${name}`,
        body: h('div', { class: 'columns' }, Object.entries(settings).map(([setting, value]) =>
            textField(setting, setting, { value, hint: HINTS[setting] }))),
        confirm: 'Save',
        submit: async values => {
            const changed = Object.entries(values).filter(([setting, value]) => value !== settings[setting]);
            if (changed.length > 0) {
                const { warning } = await api.patch('buckets', { name, settings: Object.fromEntries(changed) });
                if (warning) {
                    toast(warning, { stays: true });
                }
                onChange();
            }
        },
    });
}

/** @param {Bucket} bucket */
function showSettings({ name, settings }) {
    openDialog(`Settings of ${name}`, facts(Object.entries(settings)), dialogFooter('Close'));
}

function createBucket() {
    openForm({
        title: 'New bucket',
        body: textField('name', 'Name', { required: true, hint: 'Lower-case letters, digits, dots and hyphens' }),
        confirm: 'Create',
        submit: async values => {
            const name = values.name.replace(/^s3:\/\/|\/$/g, '');
            await api.post('buckets', { name });
            location.hash = link('files', { path: `${name}/` });
        },
    });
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
            mayChangeAnything(session) && button('New bucket', createBucket, 'primary')),
        h('section', { class: 'card' }, list));

    const refresh = poll(signal, ON_DEMAND, async () => {
        const { buckets, more } = await api.get('buckets');
        /** @param {Bucket} bucket */
        const openSettings = bucket => isAdmin(session) ? editSettings(bucket, refresh) : showSettings(bucket);
        render(list, pageOf(pager, buckets, rows => table(rows, bucket => bucket.name, 'There are no buckets yet.', [
            {
                title: 'Bucket',
                cell: bucket => h('div', { class: 'check' },
                    h('a', { href: link('files', { path: `${bucket.name}/` }) }, entryLabel('bucket', bucket.name)),
                    bucket.public && badge('public', 'warn')),
            },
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
                cell: bucket => button('Settings', () => openSettings(bucket), 'quiet', bucket.name),
            },
        ])), truncationNote(more));
    });
}
