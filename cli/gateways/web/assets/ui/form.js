/** A dialog that asks for confirmation, with optional fields and an optional dry run. */
import { h, render } from '../lib/dom.js';
import { errorText, sentence } from '../lib/format.js';
import { dialogFooter, openDialog } from './dialog.js';
import { afterTyping } from './fields.js';
import { toast } from './toast.js';

/** @typedef {Record<string, string>} Values The text of each field, without surrounding blanks. */
/** @typedef {{message: string, safe: boolean}} DryRun */

/**
 * @typedef {object} Form
 * @property {string} title
 * @property {import('../lib/dom.js').Child} body
 * @property {string} confirm The label of the button.
 * @property {boolean} [danger]
 * @property {(values: Values) => Promise<DryRun>} [dryRun]
 * @property {(values: Values, close: () => void) => Promise<unknown>} submit If it fails, the dialog shows the error
 *     and stays open. It calls `close` before it opens another dialog.
 */

/** @param {HTMLFormElement} form */
function valuesOf(form) {
    return Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));
}

/**
 * Repeats the dry run whenever a field changes. Confirming is possible only after a safe run with the current values.
 * @param {HTMLFormElement} form
 * @param {(values: Values) => Promise<DryRun>} dryRun
 * @param {HTMLElement} output
 * @param {HTMLButtonElement} confirm
 */
function followDryRun(form, dryRun, output, confirm) {
    let edits = 0;
    /** @type {(tone: string, text: string) => void} */
    const show = (tone, text) => {
        output.className = `dry-run ${tone}`;
        confirm.disabled = tone !== 'warn';
        render(output, h('strong', {}, 'Dry run'), h('p', {}, text));
    };
    const run = async () => {
        const startedAt = edits;
        const result = await dryRun(valuesOf(form)).catch(error => ({ message: errorText(error), safe: false }));
        if (startedAt === edits) {
            show(result.safe ? 'warn' : 'bad', sentence(result.message));
        }
    };
    const runSoon = afterTyping(run);
    form.oninput = () => {
        edits++;
        show('idle', 'Checking…');
        runSoon();
    };
    show('idle', 'Checking…');
    run();
}

/** @param {Form} options */
export function openForm({ title, body, confirm: label, danger, dryRun, submit }) {
    const confirm = h('button', { type: 'submit', class: danger ? 'primary danger' : 'primary' }, label);
    const effect = h('div', { role: 'status', hidden: !dryRun });
    const failure = h('p', { class: 'failure', role: 'alert' });
    const fields = h('fieldset', {}, body);
    const form = h('form', {}, fields, effect, failure, dialogFooter('Cancel', confirm));
    const dialog = openDialog(title, form);
    form.onsubmit = async event => {
        event.preventDefault();
        const values = valuesOf(form);
        render(failure);
        fields.disabled = confirm.disabled = true;
        try {
            await submit(values, () => dialog.close());
            dialog.close();
        } catch (error) {
            const text = sentence(errorText(error));
            dialog.open ? render(failure, text) : toast(text, { failed: true });
            fields.disabled = confirm.disabled = false;
            (form.querySelector('input') ?? confirm).focus();
        }
    };
    if (dryRun) {
        followDryRun(form, dryRun, effect, confirm);
    }
}
