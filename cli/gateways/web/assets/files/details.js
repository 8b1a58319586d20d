/** The dialog for one file: its preview, metadata, versions and share links. */
import { api, hasCode } from '../lib/api.js';
import { requireBucket } from '../lib/buckets.js';
import { h, render } from '../lib/dom.js';
import { dateTime, errorText, sentence, size, visible } from '../lib/format.js';
import { mayChange, withBucket } from '../lib/rights.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, button, facts, lines, placeholder } from '../ui/widgets.js';
import { baseName, downloadLink } from './entry.js';
import { confirmVersionErasure } from './erasure.js';
import { preview } from './preview.js';
import { publicUrl } from './public_url.js';
import { timeLeft } from './retention.js';
import { share } from './shares.js';

/** @import { Bucket, FileDetails, Reads, Session, Version } from '../lib/types.js' */

const EXPOSURES = {
    no: () => 'Private',
    conditional: () => [badge('public', 'warn'), ' Under the conditions of the bucket policy, or by a version ID'],
    yes: () => [badge('public', 'warn'), ' Anyone who reaches an S3 gateway can read it'],
    unknown: () => 'Unknown',
};

/**
 * @param {Session} session
 * @param {FileDetails} file
 * @param {Reads['public'] | null} access
 */
function properties(session, file, access) {
    const meta = Object.entries(file.meta);
    return [
        facts([
            ['Size', `${size(file.size)}${file.size >= 1024 ? ` (${file.size.toLocaleString('en')} bytes)` : ''}`],
            ['Modified', dateTime(file.changed ?? file.modified)],
            ['Stored', file.changed && dateTime(file.modified)],
            ['Locked until', file.retain_until && dateTime(file.retain_until)],
            ['S3 access', EXPOSURES[access?.public ?? 'unknown']()],
            ['Public URL', access?.public === 'yes' && publicUrl(session, withBucket(file.name))],
            ['Share links', access?.sharing === false && 'Off, because the bucket blocks public access'],
            ['Nodes', file.replicas.join(', ')],
            ['Digest', h('code', {}, file.digest)],
        ]),
        meta.length > 0 && h('h3', {}, 'Metadata'),
        meta.length > 0 && facts(meta.map(([key, value]) => [visible(key), lines(value)])),
    ];
}

/**
 * @param {Bucket} bucket
 * @param {Version[]} versions
 * @param {Record<'restore' | 'erase', ((version: Version) => void) | false>} actions
 */
function versionTable(bucket, versions, { restore, erase }) {
    return table(versions, version => version.version, 'The file has no versions.', [
        {
            title: 'Stored',
            kind: 'time',
            cell: ({ modified, kept, marker }) =>
                [dateTime(modified), ' ', !kept && !marker && badge('current', 'good')],
        },
        { title: 'Size', kind: 'number', cell: version => version.marker ? 'delete marker' : size(version.size) },
        { title: 'Time left', cell: version => version.kept && !version.marker && timeLeft(version, bucket) },
        {
            title: 'Actions',
            kind: 'actions',
            cell: version => !version.marker && [
                version.kept && restore && button('Restore', () => restore(version), 'quiet'),
                downloadLink(version.name, version.version),
                version.kept && erase && button('Delete permanently', () => erase(version), 'quiet danger'),
            ],
        },
    ]);
}

/**
 * @param {Session} session
 * @param {string} name The file may have been removed.
 * @param {() => void} onChange
 */
export function openFile(session, name, onChange) {
    const picture = h('div');
    const content = placeholder();
    const failure = h('p', { class: 'failure', role: 'alert' });
    const actions = h('div', { class: 'controls' });
    const dialog = openDialog(visible(baseName(name)), picture, content, failure, dialogFooter('Close', actions));
    /** @param {unknown} error */
    const showFailure = error => render(failure, sentence(errorText(error)));
    const reload = () => load().catch(showFailure).finally(onChange);
    /** @param {Version} version */
    const restore = ({ version }) => api.post('undo', { name, version }).then(reload, showFailure);
    /** @param {Version} version */
    const erase = version => confirmVersionErasure(version, reload);

    async function load() {
        const [file, { versions, more }, access, bucket] = await Promise.all([
            api.get('file', { name }).catch(error => hasCode(error, 'NOT_FOUND') ? null : Promise.reject(error)),
            api.get('versions', { name }),
            api.get('public', { name }).catch(() => null),
            requireBucket(name),
        ]);
        const writable = mayChange(session, name, bucket);
        const mayErase = writable && !session.s3_key;
        render(failure);
        render(content,
            file ? properties(session, file, access) : h('p', {}, 'This file has been removed.'),
            h('h3', {}, 'Versions'),
            versionTable(bucket, versions, { restore: writable && restore, erase: mayErase && erase }),
            truncationNote(more));
        render(actions, file && writable && access?.sharing !== false && button('Share', () => {
            dialog.close();
            share(name);
        }));
        render(picture, file && await preview(name, file).catch(() => null));
    }
    load().catch(error => {
        render(content);
        showFailure(error);
    });
}
