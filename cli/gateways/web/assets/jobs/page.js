/** The jobs and agents of a pool, or the job that the parameter `job` names. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { commandLine, dateTime, number, size, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { link } from '../lib/route.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { badge, card, muted, pageHeader, placeholder, tabs } from '../ui/widgets.js';
import { mountJob } from './job.js';
import { stateBadge, taskCounts } from './state.js';

/** @import { Agent, Job, Page } from '../lib/types.js' */

const INTERVAL_MS = 3000;

/** @param {Job} job */
function kindCell({ kind, schedule }) {
    return [h('span', { class: 'words' }, kind), schedule && h('small', {}, schedule)];
}

/** @param {Job} job */
function commandCell(job) {
    return h('code', { class: 'clamp' }, visible(commandLine(job.command)));
}

/**
 * @param {Job[]} jobs
 * @param {string} pool
 */
function jobTable(jobs, pool) {
    const whenEmpty = ['This pool has no jobs. ', h('code', {}, 'shoal run'), ' submits one.'];
    return table(jobs, job => job.name, whenEmpty, [
        { title: 'Job', cell: ({ name }) => h('a', { href: link('jobs', { pool, job: name }) }, visible(name)) },
        { title: 'State', cell: job => stateBadge(job.state) },
        { title: 'Kind', cell: kindCell },
        { title: 'Tasks', cell: job => h('span', { class: 'words' }, taskCounts(job)) },
        { title: 'Command', kind: 'long', cell: commandCell },
        { title: 'Submitted', kind: 'time', cell: job => dateTime(job.submitted) },
    ]);
}

/** @param {Agent[]} agents */
function agentTable(agents) {
    const whenEmpty = ['This pool has no agents. ', h('code', {}, 'shoal agent'), ' starts one.'];
    /** @type {(format: typeof size, part: number, whole: number) => (string | Element)[]} */
    const partOf = (format, part, whole) => [format(part), muted(` of ${format(whole)}`)];
    return table(agents, agent => agent.name, whenEmpty, [
        { title: 'Agent', cell: agent => visible(agent.name) },
        { title: 'State', cell: ({ state }) => badge(state, state === 'active' ? 'good' : 'busy') },
        { title: 'Host', cell: agent => [visible(agent.host), agent.zone && h('small', {}, visible(agent.zone))] },
        { title: 'Labels', cell: agent => visible(agent.labels.join(', ')) || '–' },
        { title: 'Tasks', kind: 'number', cell: agent => number(agent.attempts) },
        { title: 'Cores', kind: 'number', cell: agent => partOf(number, agent.cpus_reserved, agent.cpus) },
        { title: 'Memory', kind: 'number', cell: agent => partOf(size, agent.memory_reserved, agent.memory) },
    ]);
}

/** @type {Page['mount']} */
export function mount(root, context) {
    const { params, signal } = context;
    const pool = params.get('pool') ?? 'default';
    if (params.has('job')) {
        mountJob(root, context, pool);
        return;
    }
    const poolTabs = h('div');
    const jobList = placeholder();
    const agentList = placeholder();
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    root.append(pageHeader('Jobs', poolTabs), h('section', { class: 'card' }, jobList), card('Agents', agentList));

    /** @type {string[] | undefined} Listing the pools reads all arcs, so it happens once. */
    let pools;
    const refresh = poll(signal, INTERVAL_MS, async () => {
        pools ??= [...new Set([pool, ...(await api.get('pools')).pools])].sort();
        render(poolTabs,
            pools.length > 1 && tabs(pools.map(name => [visible(name), link('jobs', { pool: name }), name === pool])));
        const { jobs, agents } = await api.get('jobs', { pool });
        render(jobList, pageOf(pager, jobs, rows => jobTable(rows, pool)));
        render(agentList, agentTable(agents));
    });
}
