/** Keeps the keyboard's place when an update removes the focused element. */

const CONTROLS = 'a[href], button:not(:disabled), input:not(:disabled)';

/**
 * Returns a function to call after an update of `parent`. If the focused element is gone, it focuses the same control
 * of the same row, of the row that has taken its place, or of the last row. Without a row it focuses the nearest
 * remaining container, where the Tab key continues.
 * @param {Element} parent
 */
export function watchFocus(parent) {
    const focused = document.activeElement;
    if (!focused || !parent.contains(focused)) {
        return () => {};
    }
    const row = focused.closest('tbody > tr');
    const body = row?.parentElement;
    const rowIndex = row && body ? [...body.children].indexOf(row) : 0;
    const controlIndex = row ? [...row.querySelectorAll(CONTROLS)].indexOf(focused) : 0;
    return () => {
        if (focused.isConnected) {
            return;
        }
        const rows = body?.isConnected ? [...body.children] : [];
        const next = rows.find(other => other.getAttribute('data-key') === row?.getAttribute('data-key'))
            ?? rows[rowIndex] ?? rows.at(-1);
        const controls = [...next?.querySelectorAll(CONTROLS) ?? []];
        const target = controls[controlIndex] ?? controls.at(-1) ?? parent;
        if (target === parent) {
            parent.setAttribute('tabindex', '-1');
        }
        /** @type {HTMLElement} */ (target).focus({ preventScroll: true });
    };
}
