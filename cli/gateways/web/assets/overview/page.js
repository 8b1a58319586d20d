/** The overview: is the data safe, and how busy is the swarm? */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { poll } from '../lib/poll.js';
import { card, placeholder } from '../ui/widgets.js';
import { capacity, repairProgress } from './capacity.js';
import { Charts } from './charts.js';
import { EventView } from './events.js';
import { RingView } from './ring.js';
import { verdict } from './verdict.js';

/** @import { Page, Ring } from '../lib/types.js' */

const INTERVAL_MS = 1000;

/** @type {Page['mount']} */
export function mount(root, { signal }) {
    const top = placeholder();
    const side = h('div', { class: 'stack' });
    const events = new EventView();
    const ringView = new RingView();
    const charts = new Charts(signal);
    const details = h('div', { class: 'stack', hidden: true },
        h('div', { class: 'overview' }, card('Ring', ringView.element), side),
        charts.element,
        events.element);
    root.append(top, details);

    /** @type {Ring | undefined} */
    let ring;
    let lastEvent = 0;
    let startedMs = 0;

    poll(signal, INTERVAL_MS, async () => {
        const overview = await api.get('overview');
        const { status } = overview;
        if (overview.started_ms !== startedMs) { // A dashboard that restarts collects the recent events again.
            startedMs = overview.started_ms;
            events.clear();
        }
        const [newRing, { samples }, news] = await Promise.all([
            ring?.version === overview.ring_version ? ring : api.get('ring'),
            api.get('charts', { after: charts.lastTimeMs }),
            overview.last_event === lastEvent ? { events: [] } : api.get('events', { after: events.lastId }),
        ]);
        ring = newRing;
        lastEvent = overview.last_event;
        details.hidden = false;
        render(top, verdict(status));
        render(side, capacity(overview), repairProgress(overview));
        events.add(news.events, status.members);
        ringView.show(ring, status.members);
        charts.add(samples);
        return overview;
    });
}
