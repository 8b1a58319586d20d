/** The access keys of the S3 gateway. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { checkField, choiceField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { button, muted } from '../ui/widgets.js';

/** @import { S3Key, S3Right } from '../lib/types.js' */

const GRANTS = { read: 'Read', write: 'Read and write', owner: 'Owner' };
const LEVELS = { ...GRANTS, deny: 'Denied' };
/** @type {Record<string, string | undefined>} The level of a rule that denies nothing, by its rights. */
const LEVEL_OF = { read: 'read', 'read,write': 'write', 'read,write,owner': 'owner' };

/** @param {() => void} onChange */
export function createS3Key(onChange) {
    openForm({
        title: 'New S3 key',
        body: [
            textField('name', 'Name', { required: true }),
            textField('bucket', 'Bucket', { hint: 'BUCKET, BUCKET/PREFIX, or * for all. Leave empty for none.' }),
            choiceField('allow', 'Access to the bucket', GRANTS),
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

/** @param {S3Right} rule */
function targetOf({ bucket, prefix }) {
    return prefix ? `${bucket}/${prefix}` : bucket;
}

/** @param {S3Right} rule */
function ruleText({ allow, deny }) {
    return [...allow, ...deny.map(right => `no ${right}`)].join(', ');
}

/** @param {S3Right} rule The command can also store other combinations of rights. */
function levelOf({ prefix, allow, deny }) {
    if (deny.length === 0) {
        return LEVEL_OF[allow.join()] ?? 'other';
    }
    return deny.length === (prefix ? 2 : 3) ? 'deny' : 'other';
}

/**
 * It sends only the changed rules, so that a concurrent change of another rule stays.
 * @param {S3Key} key
 * @param {() => void} onChange
 */
function editRights(key, onChange) {
    const menus = key.rights.map((rule, index) => {
        const other = levelOf(rule) === 'other' && { other: `Custom: ${ruleText(rule)}` };
        const choices = { ...other, ...LEVELS, none: 'Remove this rule' };
        return choiceField(`rule${index}`, visible(targetOf(rule)), choices, levelOf(rule));
    });
    openForm({
        title: `Rights of ${visible(key.name)}`,
        body: [
            menus.length > 0 && h('div', { class: 'columns' }, menus),
            h('div', { class: 'columns' },
                textField('target', 'Add a rule for', { hint: 'BUCKET, BUCKET/PREFIX, or * for all' }),
                choiceField('level', 'Access of the new rule', LEVELS)),
            checkField('create_buckets', 'The key may create buckets', key.create_buckets),
            h('p', {}, 'Rights add up, and a key has all rights in the buckets that it has created. ',
                'To exclude a bucket or a folder, choose “Denied”.'),
        ],
        confirm: 'Save',
        submit: async values => {
            const changes = key.rights.flatMap((rule, index) =>
                values[`rule${index}`] === levelOf(rule) ? [] : [[targetOf(rule), values[`rule${index}`]]]);
            if (values.target) {
                changes.push([values.target, values.level]);
            }
            const creates = 'create_buckets' in values;
            const flag = creates !== key.create_buckets && { create_buckets: creates };
            if (changes.length > 0 || flag) {
                await api.patch('s3-keys', { name: key.name, rights: Object.fromEntries(changes), ...flag });
                onChange();
            }
        },
    });
}

/** @param {S3Key} key */
function rights(key) {
    const rules = key.rights.map(rule =>
        h('li', {}, h('code', {}, visible(targetOf(rule))), ' ', muted(ruleText(rule))));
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
            cell: key => [
                button('Edit', () => editRights(key, onChange), 'quiet', key.name),
                button('Revoke', () => confirmRevoke(key, onChange), 'quiet danger', key.name),
            ],
        },
    ]);
}
