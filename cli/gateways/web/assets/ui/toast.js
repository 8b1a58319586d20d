/** Short messages in the corner of the window. */
import { byId, h } from '../lib/dom.js';
import { errorText, sentence } from '../lib/format.js';
import { button } from './widgets.js';

const SHOWN_MS = 6000;
const TOASTS_MAX = 3;

/**
 * A failure, or a message with an undo button, stays until it is dismissed or displaced.
 * @param {string | HTMLElement} text
 * @param {{failed?: boolean, stays?: boolean, undo?: () => Promise<unknown>}} [options]
 */
export function toast(text, { failed, stays, undo } = {}) {
    const list = byId('toasts');
    const dismiss = () => {
        if (element.contains(document.activeElement)) {
            byId('page').focus({ preventScroll: true });
        }
        element.remove();
    };
    /** @type {HTMLElement} */
    const element = h('div', { class: failed ? 'toast bad' : 'toast' },
        h('span', {}, text),
        undo && button('Undo', reportErrors(() => {
            dismiss();
            return undo();
        })),
        button('Dismiss', dismiss, 'quiet'));
    list.append(element);
    if (list.children.length > TOASTS_MAX) {
        list.firstChild?.remove();
    }
    if (!failed && !stays && !undo) {
        setTimeout(dismiss, SHOWN_MS);
    }
    return element;
}

/**
 * Returns an event handler that runs `action` and shows its failure.
 * @param {() => Promise<unknown>} action
 */
export function reportErrors(action) {
    return () => action().catch(error => toast(sentence(errorText(error)), { failed: true }));
}
