/** A dialog that asks for confirmation, with optional fields and an optional dry run. */
import { h, render } from '../lib/dom.js';
import { errorText, sentence } from '../lib/format.js';
import { dialogFooter, openDialog } from './dialog.js';
import { afterTyping } from './fields.js';
import { toast } from './toast.js';
import { placeholder, warning } from './widgets.js';

/** @typedef {Record<string, string>} Values The text of each field, without surrounding blanks. */
/** @typedef {{message: string, safe: boolean, warning?: string}} DryRun */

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
 * @param {HTMLFormElement} form
 * @param {unknown} error Its message may begin with the name of a parameter, which becomes the label of that field.
 */
function explain(form, error) {
    const text = errorText(error);
    const [, name = '', cause] = /^([\w-]+): (.*)/s.exec(text) ?? [];
    const named = name ? form.elements.namedItem(name) : null;
    const field = named instanceof HTMLElement ? named : null;
    const label = field?.closest('label')?.querySelector('span')?.textContent;
    return { text: sentence(label ? `${label}: ${cause}` : text), field };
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
    /** @type {(tone: string, text: string, caution?: string) => void} */
    const show = (tone, text, caution) => {
        output.className = `dry-run ${tone}`;
        confirm.disabled = tone !== 'warn';
        render(output, h('strong', {}, 'Dry run'), h('p', {}, text), caution && warning(sentence(caution)));
    };
    const run = async () => {
        const startedAt = edits;
        /** @type {DryRun} */
        const result = await dryRun(valuesOf(form))
            .catch(error => ({ message: explain(form, error).text, safe: false }));
        if (startedAt === edits) {
            show(result.safe ? 'warn' : 'bad', sentence(result.message), result.warning);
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
            const { text, field } = explain(form, error);
            dialog.open ? render(failure, text) : toast(text, { failed: true });
            fields.disabled = confirm.disabled = false;
            (field ?? form.querySelector('input') ?? confirm).focus();
        }
    };
    if (dryRun) {
        followDryRun(form, dryRun, effect, confirm);
    }
}

/**
 * A list may be minutes old, so a dialog first reads the state that it shows. The user can cancel meanwhile.
 * @template T
 * @param {string} title
 * @param {() => Promise<T>} read
 * @param {(state: T) => void} open
 */
export async function openWhenRead(title, read, open) {
    const content = placeholder();
    const waiting = openDialog(title, content, dialogFooter('Cancel'));
    try {
        const state = await read();
        if (waiting.open) {
            waiting.close();
            open(state);
        }
    } catch (error) {
        render(content, h('p', { class: 'failure', role: 'alert' }, sentence(errorText(error))));
    }
}

/**
 * Opens a form for the present state of something. Saving fails if that has changed since, because the user would
 * otherwise undo that change, or take the form for the state.
 * @template T
 * @param {string} title
 * @param {() => Promise<T>} read
 * @param {(state: T) => unknown} shownPart
 * @param {(state: T) => Pick<Form, 'body' | 'submit'>} formFor
 */
export function openEditor(title, read, shownPart, formFor) {
    openWhenRead(title, read, shown => {
        const { body, submit } = formFor(shown);
        openForm({
            title,
            body,
            confirm: 'Save',
            submit: async (values, close) => {
                if (JSON.stringify(shownPart(await read())) !== JSON.stringify(shownPart(shown))) {
                    throw new Error('another client has changed this meanwhile; nothing was saved, so reopen the form');
                }
                await submit(values, close);
            },
        });
    });
}
