/** The files: the list of buckets, or the folder that the parameter `path` names. */
import { mountBuckets } from './buckets.js';
import { mountFolder } from './folder.js';

/** @type {import('../lib/types.js').Page['mount']} */
export function mount(root, context) {
    const path = context.params.get('path');
    if (path) {
        mountFolder(root, context, path.endsWith('/') ? path : `${path}/`);
    } else {
        mountBuckets(root, context);
    }
}
