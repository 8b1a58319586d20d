/** Modal dialogs. The browser confines the focus to them, closes them on Escape, and then restores the focus. */
import { h } from '../lib/dom.js';

/** @import { Child } from '../lib/dom.js' */

/**
 * @param {string} title
 * @param {Child[]} content
 */
export function openDialog(title, ...content) {
    const dialog = h('dialog', { 'aria-label': title }, h('h2', {}, title), ...content);
    dialog.addEventListener('close', () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
    return dialog;
}

/**
 * The last row of a dialog. Its first button closes the dialog.
 * @param {string} closeLabel
 * @param {Child[]} buttons
 */
export function dialogFooter(closeLabel, ...buttons) {
    return h('footer', {},
        h('button', { type: 'button', onclick: event => event.target.closest('dialog').close() }, closeLabel),
        ...buttons);
}

export function closeDialogs() {
    document.querySelectorAll('dialog').forEach(dialog => dialog.close());
}
