/** One job: its tasks, and the log of one of them. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { commandLine, dateTime, number, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { mayChangeSpace } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { breadcrumbs, button, card, facts, muted, pageHeader, placeholder } from '../ui/widgets.js';
import { jobButtons } from './actions.js';
import { LogView } from './log.js';
import { stateBadge, taskCounts } from './state.js';

/** @import { Context, JobDetails, Task } from '../lib/types.js' */

const INTERVAL_MS = 2000;

/** @param {JobDetails} job */
function summary(job) {
    const obstacles = job.agents.length === 0
        ? ['The pool has no agents.']
        : job.agents.filter(agent => !agent.fits).map(({ name, reason }) => visible(`${name}: ${reason}`));
    return facts([
        ['State', stateBadge(job.state)],
        ['Kind', job.kind],
        ['Command', h('code', {}, visible(commandLine(job.command)))],
        ['Schedule', job.schedule && `${job.schedule}, next at ${dateTime(job.next)}`],
        ['Submitted', dateTime(job.submitted)],
        ['Owner', job.owner && visible(job.owner)],
        ['Stopped because', job.disowned && visible(job.obstacle ?? '')],
        ['Tasks', taskCounts(job)],
        ['Waiting', job.counts.pending > 0 && obstacles.length > 0 && obstacles.map(text => h('p', {}, text))],
    ]);
}

/** @param {Task} task */
function result({ exit_status: status, signal, message }) {
    const ending = signal !== null ? `signal ${signal}` : status !== null && `exit status ${status}`;
    return [ending, message && visible(message)].filter(Boolean).join(': ') || '–';
}

/** @param {JobDetails} job Returns the latest run of a schedule, or else a failed task, or else the first. */
function mostRelevant({ schedule, tasks }) {
    return schedule ? tasks.at(-1) : tasks.find(({ state }) => state === 'failed') ?? tasks.at(0);
}

/**
 * @param {Task[]} tasks
 * @param {(task: Task) => void} showLog
 */
function taskTable(tasks, showLog) {
    return table(tasks, task => task.task, 'No task has started yet.', [
        { title: 'Task', cell: task => `Task ${task.task}` },
        { title: 'State', cell: task => stateBadge(task.state) },
        { title: 'Agent', cell: task => visible(task.agent ?? '–') },
        { title: 'Attempts', kind: 'number', cell: task => number(task.attempts) },
        { title: 'Started', kind: 'time', cell: task => dateTime(task.started) },
        { title: 'Ended', kind: 'time', cell: task => dateTime(task.ended) },
        { title: 'Result', kind: 'long', cell: result },
        { title: 'Actions', kind: 'actions', cell: task => button('Log', () => showLog(task), 'quiet') },
    ]);
}

/**
 * @param {HTMLElement} root
 * @param {Context} context
 * @param {string} pool
 */
export function mountJob(root, { session, params, signal }, pool) {
    const name = params.get('job') ?? '';
    const about = placeholder();
    const actions = h('div', { class: 'controls' });
    const taskList = h('div');
    const logTitle = muted();
    const log = new LogView(pool, name);
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    root.append(
        pageHeader(breadcrumbs([['Jobs', link('jobs', { pool })], [name, '']]), actions),
        h('section', { class: 'card' }, about), card('Log', log.element, logTitle), card('Tasks', taskList));

    /** @type {number | undefined} */
    let chosen;
    /** @param {Task} task */
    const showLog = task => {
        chosen = task.task;
        log.element.focus();
        refresh();
    };
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const job = await api.get('job', { pool, name });
        const task = job.tasks.find(({ task }) => task === chosen) ?? mostRelevant(job);
        render(about, summary(job));
        render(actions, mayChangeSpace(session, `jobs/${pool}`) && jobButtons(pool, job, refresh));
        render(taskList, pageOf(pager, job.tasks, rows => taskTable(rows, showLog)));
        render(logTitle, task && `task ${task.task}`);
        if (task && task.attempts > 0 && await log.follow(task)) {
            refresh();
        }
    });
}
