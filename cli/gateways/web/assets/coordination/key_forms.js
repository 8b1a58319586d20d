/** Creates, edits and removes a key. A change fails if another client has changed the key since it was shown. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { visible } from '../lib/format.js';
import { linesField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { warning } from '../ui/widgets.js';

/** @import { Key } from '../lib/types.js' */

/** @type {[space: RegExp, consequence: string][]} The spaces whose keys a program relies on. */
const CONSEQUENCES = [
    [/^(lock|semaphore|elect|barrier)\//, 'A program holds or awaits this lock through this key. If it changes, the next '
    + 'waiter can start while the holder may still be running. Stop the holder instead; Locks shows it.'],
    [/^queue\//, 'This key belongs to a queue. If it changes, a value can be lost, or delivered twice.'],
    [/^(known-)?service\//, 'This key lists an instance of a service. If it changes, clients may not find that.'],
    [/^jobs\//, 'This key is the state of a job or an agent. If it changes, a task may be lost, or run twice.'],
];

/** @param {string} space */
function consequence(space) {
    const text = CONSEQUENCES.find(([pattern]) => pattern.test(space))?.[1];
    return text && warning(text);
}

/** @param {Key} key A text area would change the line ends of any other value. */
export function isEditable({ value }) {
    return value !== undefined && !/[\r\0]/.test(value);
}

/**
 * @param {string} space
 * @param {Key | null} old Null creates a key.
 * @param {() => void} onChange
 */
export function editKey(space, old, onChange) {
    const field = linesField('value', 'Value', { value: old?.value, rows: 6 });
    openForm({
        title: old ? `Edit ${visible(old.key)}` : 'New key',
        body: [!old && textField('key', 'Key', { required: true }), field, old && consequence(space)],
        confirm: 'Save',
        submit: values => api.post('keys', {
            space,
            key: old?.key ?? values.key,
            value: field.querySelector('textarea')?.value, // with its surrounding blanks
            if_revision: old?.revision ?? 0,
            lease: old?.lease,
        }).then(onChange),
    });
}

/**
 * @param {string} space
 * @param {Key} key
 * @param {() => void} onChange
 */
export function confirmRemoveKey(space, { key, revision }, onChange) {
    openForm({
        title: `Remove ${visible(key)}`,
        body: [h('p', {}, 'The removal of a key cannot be undone.'), !key.startsWith('failed/') && consequence(space)],
        confirm: 'Remove',
        danger: true,
        submit: () => api.delete('keys', { space, key, if_revision: revision }).then(onChange),
    });
}
