/** The access keys of the S3 gateway. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { checkField, choiceField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { button, muted } from '../ui/widgets.js';

/** @import { S3Key } from '../lib/types.js' */

/** @param {() => void} onChange */
export function createS3Key(onChange) {
    openForm({
        title: 'New S3 key',
        body: [
            textField('name', 'Name', { required: true }),
            textField('bucket', 'Bucket', { hint: 'BUCKET, BUCKET/PREFIX, or * for all. Leave empty for none.' }),
            choiceField('allow', 'Access to the bucket', { read: 'Read', write: 'Read and write', owner: 'Owner' }),
            checkField('create_buckets', 'The key may create buckets'),
        ],
        confirm: 'Create key',
        submit: async (values, close) => {
            const { name, bucket, allow } = values;
            const key = await api.post('s3-keys',
                { name, create_buckets: 'create_buckets' in values, ...bucket && { bucket, allow } });
            close();
            onChange();
            showSecrets(`S3 key ${name}`, 'Copy the secret key now. The list of keys does not show it.',
                { 'Access key': key.access_key, 'Secret key': key.secret_key });
        },
    });
}

/**
 * @param {S3Key} key
 * @param {() => void} onChange
 */
function confirmRevoke({ name }, onChange) {
    openForm({
        title: `Revoke ${visible(name)}`,
        body: h('p', {}, 'The S3 gateways refuse this key afterwards. Its buckets and files stay.'),
        confirm: 'Revoke',
        danger: true,
        submit: () => api.delete('s3-keys', { name }).then(onChange),
    });
}

/** @param {S3Key} key */
function rights(key) {
    const rules = key.rights.map(({ bucket, prefix, allow, deny }) => h('li', {},
        h('code', {}, visible(prefix ? `${bucket}/${prefix}` : bucket)), ' ',
        muted([...allow, ...deny.map(right => `no ${right}`)].join(', '))));
    return rules.length > 0 || key.create_buckets
        ? h('ul', {}, rules, key.create_buckets && h('li', {}, 'may create buckets'))
        : muted('none');
}

/**
 * @param {S3Key[]} keys
 * @param {() => void} onChange
 */
export function s3KeyTable(keys, onChange) {
    return table(keys, key => key.name, 'There are no S3 keys.', [
        { title: 'Name', cell: key => visible(key.name) },
        { title: 'Access key', kind: 'long', cell: key => h('code', {}, key.access_key) },
        { title: 'Rights', kind: 'long', cell: rights },
        { title: 'Created', kind: 'time', cell: key => dateTime(key.created) },
        { title: 'Created by', cell: key => key.created_by ? visible(key.created_by) : muted('unknown') },
        {
            title: 'Actions',
            kind: 'actions',
            cell: key => button('Revoke', () => confirmRevoke(key, onChange), 'quiet danger', key.name),
        },
    ]);
}
