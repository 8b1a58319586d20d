/** Follows the login of this tab. It can end, get other rights or be replaced, also by another tab. */
import { endLogin, loginEnded, readSession } from './api.js';
import { errorText } from './format.js';
import { markStale } from './freshness.js';
import { repeat } from './poll.js';

/** @import { Session } from './types.js' */

const INTERVAL_MS = 3000;

const logouts = new BroadcastChannel(`shoal-logout ${location.pathname}`);
logouts.onmessage = endLogin;

export function endLoginInAllTabs() {
    logouts.postMessage(null);
    endLogin();
}

/** @param {(session: Session) => void} onChange Gets the session, and then each change of its rights. */
export function followSession(onChange) {
    /** @type {Session | undefined} */
    let known;
    repeat(loginEnded, INTERVAL_MS, async () => {
        const session = await readSession().catch(error => {
            if (!known) {
                markStale(errorText(error), null);
            }
            return known;
        });
        if (known && session?.csrf !== known.csrf) {
            endLogin();
            location.reload();
        } else if (session && JSON.stringify(session) !== JSON.stringify(known)) {
            known = session;
            onChange(session);
        }
    });
}
