/** The dialogs that create a bucket and change its settings. */
import { api } from '../lib/api.js';
import { requireBucket } from '../lib/buckets.js';
import { h } from '../lib/dom.js';
import { duration, sentence, visible } from '../lib/format.js';
import { link } from '../lib/route.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { amountField, choiceField, textField } from '../ui/fields.js';
import { openEditor, openForm, openWhenRead } from '../ui/form.js';
import { toast } from '../ui/toast.js';
import { facts } from '../ui/widgets.js';

/** @import { Bucket } from '../lib/types.js' */
/** @import { Values } from '../ui/form.js' */

/** @type {Record<string, number>} The size of each unit, largest first. */
const SECONDS = { days: 86400, hours: 3600, minutes: 60, seconds: 1 };
const BYTES = { TiB: 2 ** 40, TB: 1e12, GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6, bytes: 1 };
const NEW_BUCKET = { public: 'no', expire: '' };

/**
 * The values of an `amountField`, in the largest unit that loses nothing. It is empty for 0.
 * @param {string} name
 * @param {number} amount
 * @param {Record<string, number>} units
 * @param {string} usual
 * @returns {Values}
 */
function amountValues(name, amount, units, usual) {
    const unit = Object.keys(units).find(each => amount > 0 && amount % units[each] === 0) ?? usual;
    return { [name]: String(amount / units[unit] || ''), [`${name}-unit`]: unit };
}

/**
 * @param {Bucket} bucket
 * @returns {Values}
 */
function valuesOf(bucket) {
    const { settings } = bucket;
    const [lock, period = ''] = settings['object-lock'].split(':');
    return {
        ...settings,
        retention: bucket.automatic ? 'automatic' : 'chosen',
        versions: String(bucket.versions),
        public: bucket.all_public ? 'yes' : bucket.public === false ? 'no' : 'other',
        expire: String(bucket.expire_days || ''),
        files: String(Number(settings.files) || ''),
        'object-lock': lock,
        period: period.slice(0, -1),
        'period-unit': period.endsWith('y') ? 'years' : 'days',
        ...amountValues('keep', bucket.keep_seconds, SECONDS, 'days'),
        ...amountValues('after', bucket.after_seconds, SECONDS, 'days'),
        ...amountValues('size', bucket.size_max, BYTES, 'GB'),
    };
}

/**
 * @param {Values} values
 * @returns {Values} The settings as `shoal bucket set` takes them.
 */
function settingsOf(values) {
    /** @type {(name: string, whenEmpty: string) => string} */
    const amount = (name, whenEmpty) => values[name] ? `${values[name]} ${values[`${name}-unit`]}` : whenEmpty;
    const lock = values['object-lock'];
    const automatic = values.retention === 'automatic';
    return {
        public: values.public,
        expire: values.expire ? `${values.expire} days` : 'never',
        versions: automatic ? 'automatic' : values.versions,
        keep: automatic ? 'automatic' : amount('keep', 'forever'),
        versioning: values.versioning,
        'object-lock': lock === 'on' || lock === 'off' ? lock : `${lock}:${amount('period', '')}`,
        files: values.files || '0',
        size: amount('size', '0'),
        class: values.class,
        after: values.class === 'coded' ? amount('after', '0') : '0',
        compress: values.compress,
    };
}

/**
 * @param {Values} before
 * @param {Values} after
 */
function changedSettings(before, after) {
    const old = settingsOf(before);
    return Object.fromEntries(Object.entries(settingsOf(after)).filter(([name, text]) => text !== old[name]));
}

/**
 * @param {string} title
 * @param {HTMLElement[]} fields
 */
function group(title, ...fields) {
    return h('fieldset', { class: 'group' }, h('legend', {}, title), h('div', { class: 'columns' }, fields));
}

/** @param {Values} values */
function ruleFields(values) {
    const other = values.public === 'other' && { other: 'As the S3 rules decide' };
    return group('Through the S3 gateway',
        choiceField('public', 'Public', { no: 'No', yes: 'Yes: anyone can read the files', ...other }, values.public),
        amountField('expire', 'Delete files after', ['days'], values, { min: 1, max: 36500, placeholder: 'Never' }));
}

/**
 * @param {Bucket} bucket
 * @param {Values} values
 */
function retentionFields(bucket, values) {
    const automatic = bucket.automatic ? `Automatic: ${duration(bucket.keep_seconds * 1000)} at present` : 'Automatic';
    const menu = choiceField('retention', 'Retention', { automatic, chosen: 'As given here' }, values.retention);
    const limits = [
        amountField('versions', 'Old versions to keep', ['per file'], values, { max: 100, required: true }),
        amountField('keep', 'Keep each for', Object.keys(SECONDS), values, { min: 1, placeholder: 'Forever' }),
    ];
    const select = /** @type {HTMLSelectElement} */ (menu.querySelector('select'));
    for (const limit of limits) {
        limit.addEventListener('input', () => {
            select.value = 'chosen';
        });
    }
    return [menu, ...limits];
}

/** @param {Bucket} bucket */
function allFields(bucket) {
    const values = valuesOf(bucket);
    /** @type {(name: string, label: string, choices: Values) => HTMLElement} It offers "off" only while that holds. */
    const menu = (name, label, choices) =>
        choiceField(name, label, { ...values[name] === 'off' && { off: 'Off' }, ...choices }, values[name]);
    const time = Object.keys(SECONDS);
    return [
        ruleFields(values),
        group('Replaced and removed files',
            ...retentionFields(bucket, values),
            menu('versioning', 'Versioning', { enabled: 'Enabled: keep all versions', suspended: 'Suspended' }),
            menu('object-lock', 'Object lock',
                { on: 'On request', governance: 'Governance: owners can bypass', compliance: 'Compliance: no bypass' }),
            amountField('period', 'Lock new versions for', ['days', 'years'], values, { min: 1 })),
        group('Quota',
            amountField('size', 'Total size', Object.keys(BYTES), values, { step: 'any', placeholder: 'No limit' }),
            amountField('files', 'Number of files', ['files'], values, { placeholder: 'No limit' })),
        group('Storage',
            menu('class', 'Storage class', { replicated: 'Replicated: full copies', coded: 'Coded: less space' }),
            menu('compress', 'Compression', { none: 'None', zstd: 'zstd' }),
            amountField('after', 'Code files after', time, values, { placeholder: 'At once' })),
    ];
}

/** @param {Bucket} bucket */
function ruleList({ rules = [] }) {
    return rules.length > 0 && h('fieldset', { class: 'group' }, h('legend', {}, 'S3 rules'),
        facts(rules.map(({ kind, text }) => [kind, visible(text)])));
}

/**
 * @param {Bucket} bucket
 * @param {Values} values
 * @param {Values} changed
 * @returns {string[]} The effects that no later change can undo, other than those of an expiry.
 */
function lastingEffects({ settings, versions: oldVersions, keep_seconds: oldSeconds }, values, changed) {
    const seconds = Number(values.keep) * SECONDS[values['keep-unit']];
    const keepsLess = (changed.keep === 'automatic' && oldVersions > 0) || Number(values.versions) < oldVersions
        || (seconds || Infinity) < (oldSeconds || Infinity);
    const lock = changed['object-lock'];
    return [
        changed.public === 'yes' && 'Anyone who reaches an S3 gateway can read and copy the files.',
        keepsLess && 'Old versions beyond the new limits are deleted permanently.',
        changed.versioning && settings.versioning === 'off' && 'Versioning can be suspended, but never turned off.',
        changed.versioning === 'suspended' && 'A file that is stored from now on can be replaced for good.',
        lock && settings['object-lock'] === 'off' && 'Object lock enables versioning, and neither can be turned off.',
        lock?.startsWith('compliance')
        && `No user can delete a new version for ${values.period} ${values['period-unit']}, not even an admin.`,
    ].flatMap(effect => effect || []);
}

/** @param {{name: string, settings: Values, confirm?: boolean}} change */
async function save(change) {
    const { warning } = await api.patch('buckets', change);
    if (warning) {
        toast(warning, { stays: true });
    }
}

/**
 * @param {string} name
 * @param {() => void} onChange
 */
export function editSettings(name, onChange) {
    /** @param {Bucket} bucket */
    const shownPart = bucket => [settingsOf(valuesOf(bucket)), bucket.rules];
    openEditor(`Settings of ${name}`, () => requireBucket(name), shownPart, bucket => ({
        body: h('div', { class: 'settings' }, ruleList(bucket), allFields(bucket)),
        submit: async (values, close) => {
            const settings = changedSettings(valuesOf(bucket), values);
            if (Object.keys(settings).length === 0) {
                onChange();
                return;
            }
            const { deletion } = await api.patch('buckets', { name, settings, dry_run: true });
            const effects = [...deletion ? [sentence(deletion)] : [], ...lastingEffects(bucket, values, settings)];
            const submit = () => save({ name, settings, confirm: Boolean(deletion) }).finally(onChange);
            if (effects.length === 0) {
                await submit();
                return;
            }
            close();
            openForm({
                title: `Change ${name}? This cannot be undone.`,
                body: effects.map(effect => h('p', {}, effect)),
                confirm: 'Change',
                danger: true,
                submit,
            });
        },
    }));
}

/** @param {string} name */
export function showSettings(name) {
    const title = `Settings of ${name}`;
    openWhenRead(title, () => requireBucket(name), bucket => {
        const fields = h('fieldset', { class: 'settings', disabled: true }, allFields(bucket));
        openDialog(title, fields, dialogFooter('Close')).scrollTo(0, 0); // The focus is on the last button.
    });
}

/** @param {boolean} withSettings Only an admin can give them. */
export function createBucket(withSettings) {
    let created = '';
    openForm({
        title: 'New bucket',
        body: [
            textField('name', 'Name', { required: true, hint: 'Lower-case letters, digits, dots and hyphens' }),
            withSettings && ruleFields(NEW_BUCKET),
        ],
        confirm: 'Create',
        submit: async values => {
            const name = values.name.replace(/^s3:\/\/|\/$/g, '');
            const settings = changedSettings(NEW_BUCKET, { ...NEW_BUCKET, ...values });
            if (created !== name) { // A retry may have only the settings left.
                await api.post('buckets', { name });
                created = name;
            }
            if (Object.keys(settings).length > 0) {
                await save({ name, settings });
            }
            location.hash = link('files', { path: `${name}/` });
        },
    });
}
