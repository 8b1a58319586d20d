/** The files: the list of buckets, the share links, or the folder that the parameter `path` names. */
import { mountBuckets } from './buckets.js';
import { mountFolder } from './folder.js';
import { mountShares } from './shares.js';

/** @type {import('../lib/types.js').Page['mount']} */
export function mount(root, context) {
    const path = context.params.get('path');
    if (path) {
        mountFolder(root, context, path.endsWith('/') ? path : `${path}/`);
    } else if (context.params.has('shares')) {
        mountShares(root, context);
    } else {
        mountBuckets(root, context);
    }
}
