/** The live charts, drawn by Chart.js. The library loads after the verdict is on the screen. */
import { h, render } from '../lib/dom.js';
import { clock, duration, number, rate } from '../lib/format.js';
import { card, muted } from '../ui/widgets.js';

/** @import { Chart, ChartConfiguration } from 'chart.js' */
/** @import { Measure, Sample } from '../lib/types.js' */

/**
 * @typedef {object} Plot
 * @property {string} title
 * @property {(value: number) => string} format
 * @property {(peak: number) => number} ceiling Returns the top of the axis.
 * @property {{label: string, measure: Measure, colour: string}[]} series A colour is a class and a CSS variable.
 */

const LIBRARY = '../vendor/chart.js';
/** The time axis grows through these lengths as samples arrive. */
const WINDOWS_MS = [60_000, 120_000, 240_000, 360_000, 600_000];
/** A line is broken between samples that are further apart. Without an open page, a large swarm has one a minute. */
const GAP_MS = 90_000;

/** @param {number} peak */
function decimalCeiling(peak) {
    const unit = 10 ** Math.floor(Math.log10(Math.max(peak, 2)));
    return unit * ([2, 4, 6].find(factor => unit * factor >= peak) ?? 10);
}

/** @type {Plot[]} */
const PLOTS = [{
    title: 'Throughput',
    format: rate,
    ceiling: peak => 2 ** Math.ceil(Math.log2(Math.max(peak, 2048))),
    series: [
        { label: 'read', measure: 'read_bytes', colour: 'busy' },
        { label: 'write', measure: 'written_bytes', colour: 'second' },
        { label: 'repair', measure: 'repair_bytes', colour: 'warn' },
    ],
}, {
    title: 'Latency',
    format: value => `${number(value)}\u00a0ms`,
    ceiling: decimalCeiling,
    series: [
        { label: 'median', measure: 'p50_ms', colour: 'busy' },
        { label: 'p99', measure: 'p99_ms', colour: 'second' },
    ],
}, {
    title: 'Requests',
    format: value => `${number(value)}/s`,
    ceiling: decimalCeiling,
    series: [
        { label: 'all', measure: 'requests', colour: 'busy' },
        { label: 'errors', measure: 'errors', colour: 'bad' },
    ],
}];

/** @param {string} name */
function themeColour(name) {
    return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
}

/**
 * @param {Sample[]} samples
 * @param {Measure} measure
 * @param {number} endMs The time at the right edge, where x is 0.
 */
function line(samples, measure, endMs) {
    return samples.flatMap((sample, index) => {
        const point = { x: sample.time_ms - endMs, y: sample[measure] ?? NaN };
        const followsGap = index > 0 && sample.time_ms - samples[index - 1].time_ms > GAP_MS;
        return followsGap ? [{ x: point.x - 1, y: NaN }, point] : [point];
    });
}

/**
 * @param {Plot} plot
 * @param {Sample[]} samples
 * @returns {Required<Pick<ChartConfiguration<'line'>, 'data' | 'options'>>}
 */
function configure({ series, format, ceiling }, samples) {
    const endMs = samples.at(-1)?.time_ms ?? 0;
    const spanMs = endMs - (samples[0]?.time_ms ?? 0);
    const windowMs = WINDOWS_MS.find(length => length >= spanMs) ?? spanMs;
    const top = ceiling(Math.max(0, ...series.flatMap(({ measure }) => samples.map(sample => sample[measure] ?? 0))));
    const ticks = { color: themeColour('muted'), font: { family: themeColour('font'), size: 11 }, maxRotation: 0 };
    const datasets = series.map(({ label, measure, colour }) => {
        const data = line(samples, measure, endMs);
        // A value without neighbours has no line, so it gets a dot.
        const pointRadius = data.map((_, i) => [data[i - 1], data[i + 1]].some(near => near?.y >= 0) ? 0 : 1.5);
        const color = themeColour(colour);
        return { label, data, pointRadius, borderColor: color, backgroundColor: color, borderWidth: 1.5 };
    });
    return {
        data: { datasets },
        options: {
            animation: false,
            maintainAspectRatio: false,
            interaction: { mode: 'index', intersect: false },
            scales: {
                x: {
                    type: 'linear',
                    min: -windowMs,
                    max: 0,
                    grid: { display: false, drawBorder: false },
                    ticks: { ...ticks, count: 3, align: 'inner', callback: x => x ? `${duration(-x)} ago` : 'now' },
                },
                y: {
                    min: 0,
                    max: top,
                    grid: { color: themeColour('line'), drawBorder: false, tickLength: 0 },
                    ticks: { ...ticks, count: 3, padding: 6, callback: y => format(Number(y)) },
                },
            },
            plugins: {
                legend: { display: false },
                tooltip: {
                    filter: item => item.parsed.y >= 0,
                    callbacks: {
                        title: ([item]) => item ? clock(endMs + item.parsed.x) : '',
                        label: item => ` ${item.dataset.label} ${format(item.parsed.y)}`,
                    },
                },
            },
        },
    };
}

export class Charts {
    #views = PLOTS.map(plot => ({
        plot,
        legend: h('p', { class: 'series' }),
        canvas: h('canvas', { role: 'img', 'aria-label': `${plot.title} in the last minutes` }),
        chart: /** @type {Chart<'line'> | null} */ (null),
    }));

    element = h('div', { class: 'charts' }, this.#views.map(({ plot, legend, canvas }) =>
        card(plot.title, [legend, h('div', { class: 'plot' }, canvas)])));

    /** @type {Sample[]} */
    #samples = [];
    #signal;

    /** @param {AbortSignal} signal Destroys the charts. */
    constructor(signal) {
        this.#signal = signal;
        signal.addEventListener('abort', () => this.#views.forEach(({ chart }) => chart?.destroy()));
    }

    get lastTimeMs() {
        return this.#samples.at(-1)?.time_ms;
    }

    /** @param {Sample[]} samples Those after `lastTimeMs`. */
    async add(samples) {
        const all = [...this.#samples, ...samples];
        const latest = all.at(-1);
        this.#samples = all.filter(sample => latest && latest.time_ms - sample.time_ms <= Math.max(...WINDOWS_MS));
        for (const { plot, legend } of this.#views) {
            render(legend, plot.series.map(({ label, measure, colour }) => {
                const value = latest?.[measure] ?? null;
                return h('span', { class: colour }, muted(label), ' ', value === null ? '–' : plot.format(value));
            }));
        }
        // The packaged build is not a module: it defines a global.
        /** @type {typeof Chart | null} */
        const Library = await import(LIBRARY).then(() => Reflect.get(globalThis, 'Chart'), () => null);
        for (const view of this.#signal.aborted ? [] : this.#views) {
            if (!Library) {
                view.canvas.replaceWith(muted('The chart has not loaded. Reload the page.'));
                continue;
            }
            const config = configure(view.plot, this.#samples);
            view.chart ??= new Library(view.canvas, { type: 'line', ...config });
            Object.assign(view.chart, config).update();
        }
    }
}
