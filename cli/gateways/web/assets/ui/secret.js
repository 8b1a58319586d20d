/** Shows tickets, keys and links for copying. */
import { h, render } from '../lib/dom.js';
import { dialogFooter, openDialog } from './dialog.js';
import { button } from './widgets.js';

/**
 * @param {string} label
 * @param {string} text
 */
function copyable(label, text) {
    const code = h('code', { role: 'group', tabindex: 0, 'aria-label': label }, text);
    const copy = button('Copy', async () => {
        // The clipboard is not available on a plain HTTP connection to another machine.
        try {
            await navigator.clipboard.writeText(text);
            render(copy, 'Copied');
        } catch {
            getSelection()?.selectAllChildren(code);
            render(copy, 'Selected');
        }
    }, undefined, label.toLowerCase());
    return h('div', { class: 'field' }, h('span', {}, label), h('div', { class: 'copyable' }, code, copy));
}

/**
 * @param {string} title
 * @param {string} explanation
 * @param {Record<string, string>} texts The text for each label.
 * @param {import('../lib/dom.js').Child} [warning]
 */
export function showSecrets(title, explanation, texts, warning) {
    openDialog(title, h('p', {}, explanation), warning,
        Object.entries(texts).map(([label, text]) => copyable(label, text)), dialogFooter('Close'));
}
