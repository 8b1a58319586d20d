/** The access keys of the S3 gateway. */
import { api } from '../lib/api.js';
import { bucketName, requireBucket } from '../lib/buckets.js';
import { h } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { checkField, choiceField, textField } from '../ui/fields.js';
import { openEditor, openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { button, muted } from '../ui/widgets.js';

/** @import { S3Right } from '../lib/types.js' */
/** @typedef {Awaited<ReturnType<typeof readS3Keys>>[0]} S3Key */

const GRANTS = { read: 'Read', write: 'Read and write', owner: 'Owner' };
const LEVELS = { ...GRANTS, deny: 'Denied' };
/** @type {Record<string, string | undefined>} The level of a rule that denies nothing, by its rights. */
const LEVEL_OF = { read: 'read', 'read,write': 'write', 'read,write,owner': 'owner' };

/** A key has all rights in the buckets that it `owns`, although no rule names them. Null means unknown. */
export async function readS3Keys() {
    const { keys, owners, owners_complete: isComplete } = await api.get('s3-keys');
    return keys.map(key => ({
        ...key,
        owns: isComplete ? owners.filter(({ id }) => id === key.id).map(({ bucket }) => bucket) : null,
    }));
}

/** @param {string} name */
async function readKey(name) {
    const key = (await readS3Keys()).find(each => each.name === name);
    if (!key) {
        throw new Error('this key has been revoked');
    }
    return key;
}

/** @param {string} target A rule with a mistyped bucket would neither allow nor deny anything. */
async function checkTarget(target) {
    if (bucketName(target) !== '*') {
        await requireBucket(target);
    }
}

/** @param {S3Key} key */
function ownership({ owns }) {
    return owns?.map(bucket => h('li', {}, h('code', {}, bucket), ' ', muted('owns the bucket')))
        ?? [h('li', {}, muted('The buckets that it owns cannot be listed now.'))];
}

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
            if (bucket) {
                await checkTarget(bucket);
            }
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
        body: h('p', {}, 'The S3 gateways refuse this key afterwards, and its logins and share links end. ',
            'Its buckets and files stay.'),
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
 * It sends only the changed rules, because no level stands for a custom one.
 * @param {S3Key} key
 * @param {() => void} onChange
 */
function rightsForm(key, onChange) {
    const menus = key.rights.map((rule, index) => {
        const other = levelOf(rule) === 'other' && { other: `Custom: ${ruleText(rule)}` };
        const choices = { ...other, ...LEVELS, none: 'Remove this rule' };
        return choiceField(`rule${index}`, visible(targetOf(rule)), choices, levelOf(rule));
    });
    return {
        body: [
            h('ul', {}, ownership(key)),
            menus.length > 0 && h('div', { class: 'columns' }, menus),
            h('div', { class: 'columns' },
                textField('target', 'Add a rule for', { hint: 'BUCKET, BUCKET/PREFIX, or * for all' }),
                choiceField('level', 'Access of the new rule', LEVELS)),
            checkField('create_buckets', 'The key may create buckets', key.create_buckets),
            h('p', {}, 'Rights add up, and a key has all rights in the buckets that it owns. ',
                'To exclude a bucket or a folder, choose “Denied”. The policy or ACL of a bucket can allow more.'),
        ],
        /** @param {import('../ui/form.js').Values} values */
        submit: async values => {
            const changes = key.rights.flatMap((rule, index) =>
                values[`rule${index}`] === levelOf(rule) ? [] : [[targetOf(rule), values[`rule${index}`]]]);
            if (values.target) {
                await checkTarget(values.target);
                changes.push([values.target, values.level]);
            }
            const creates = 'create_buckets' in values;
            const flag = creates !== key.create_buckets && { create_buckets: creates };
            if (changes.length > 0 || flag) {
                await api.patch('s3-keys', { name: key.name, rights: Object.fromEntries(changes), ...flag });
                onChange();
            }
        },
    };
}

/**
 * @param {string} name
 * @param {() => void} onChange
 */
function editRights(name, onChange) {
    /** @param {S3Key} key */
    const shownPart = key => [key.id, key.rights, key.create_buckets];
    openEditor(`Rights of ${visible(name)}`, () => readKey(name), shownPart, key => rightsForm(key, onChange));
}

/** @param {S3Key} key */
function rights(key) {
    const rules = [...ownership(key), ...key.rights.map(rule =>
        h('li', {}, h('code', {}, visible(targetOf(rule))), ' ', muted(ruleText(rule))))];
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
                button('Edit', () => editRights(key.name, onChange), 'quiet', key.name),
                button('Revoke', () => confirmRevoke(key, onChange), 'quiet danger', key.name),
            ],
        },
    ]);
}
