/** Keys, locks, queues and services. Only the open view is polled. */
import { h } from '../lib/dom.js';
import { link } from '../lib/route.js';
import { pageHeader, tabs } from '../ui/widgets.js';
import { mountFailedValues, mountKeys, mountSpaces } from './keys.js';
import { mountLocks, mountQueues, mountServices } from './recipes.js';

const VIEWS = [
    { name: 'keys', title: 'Keys', mount: mountSpaces },
    { name: 'locks', title: 'Locks', mount: mountLocks },
    { name: 'queues', title: 'Queues', mount: mountQueues },
    { name: 'services', title: 'Services', mount: mountServices },
];

/** @type {import('../lib/types.js').Page['mount']} */
export function mount(root, context) {
    const view = VIEWS.find(({ name }) => name === context.params.get('view')) ?? VIEWS[0];
    const content = h('section', { class: 'card' });
    root.append(
        pageHeader('Coordination',
            tabs(VIEWS.map(({ name, title }) => [title, link('coordination', { view: name }), name === view.name]))),
        content);
    const { params } = context;
    (params.has('space') ? mountKeys : params.has('failed') ? mountFailedValues : view.mount)(content, context);
}
