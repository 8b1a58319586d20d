/** Creates, edits and removes a key. A change fails if somebody else has changed the key since it was shown. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { visible } from '../lib/format.js';
import { linesField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';

/** @import { Key } from '../lib/types.js' */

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
        body: [!old && textField('key', 'Key', { required: true }), field],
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
        body: h('p', {}, 'The removal of a key cannot be undone.'),
        confirm: 'Remove',
        danger: true,
        submit: () => api.delete('keys', { space, key, if_revision: revision }).then(onChange),
    });
}
