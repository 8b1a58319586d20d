/** Real nodes, a dashboard and other processes of $SHOAL. Everything listens on the loopback address. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

import { BASE_PATH, configureNginx, isListening, makeCertificate } from './front.js';

export const LIMIT_MS = process.env.SANITIZE ? 360_000 : 60_000;

/** An agent changes the user of its jobs. */
export const CAN_RUN_AGENTS = process.getuid() === 0;

/** Returns the first true result of `condition`. */
export async function waitFor(what, condition) {
    const deadline = performance.now() + LIMIT_MS;
    for (;;) {
        const result = await condition();
        if (result) {
            return result;
        }
        assert.ok(performance.now() < deadline, `timeout: ${what}`);
        await sleep(50);
    }
}

function isRunning(child) {
    return child.exitCode === null && child.signalCode === null;
}

function assetOptions() {
    return process.env.ASSETS ? ['--assets', path.resolve(process.env.ASSETS)] : [];
}

export class Swarm {
    work = fs.mkdtempSync(path.join(os.tmpdir(), 'shoal-web.'));
    /** The address of the dashboard. */
    url = '';

    #processes = new Map();
    #ports = new Map();
    #env = {
        PATH: process.env.PATH,
        HOME: this.work,
        SHOAL_DATA: this.path('alpha'),
        SHOAL_JOB_KEY: this.path('job.key'),
    };

    /** Starts the nodes alpha, beta and gamma. */
    async open(initOptions = []) {
        process.once('exit', () => this.#processes.forEach(child => child.kill('SIGKILL')));
        ['SIGINT', 'SIGTERM'].forEach(signal => process.once(signal, () => process.exit(1)));
        await this.shoal(['init', ...initOptions]);
        await this.startNode('alpha');
        for (const name of ['beta', 'gamma']) {
            await this.startNode(name, await this.shoal(['invite']));
        }
        await this.awaitHealthy();
    }

    /** Ends the processes, the youngest first, so that clients end before their nodes. */
    async close() {
        for (const name of [...this.#processes.keys()].reverse()) {
            await this.stop(name);
        }
        fs.rmSync(this.work, { recursive: true });
    }

    path(...parts) {
        return path.join(this.work, ...parts);
    }

    pid(name) {
        return this.#processes.get(name).pid;
    }

    /** Runs a command through alpha, and returns its output: trimmed text, or with `raw` the bytes. */
    async shoal(args, { input, raw, cwd } = {}) {
        const options = { env: this.#env, cwd, encoding: 'buffer', maxBuffer: 1 << 26, timeout: LIMIT_MS };
        const running = promisify(execFile)(process.env.SHOAL, args, options);
        running.child.stdin.end(input);
        const { stdout } = await running;
        return raw ? stdout : stdout.toString().trim();
    }

    /** Runs a command with --json. The exit status does not matter if there is output. */
    async json(args) {
        return JSON.parse(await this.shoal([...args, '--json']).catch(error =>
            error.stdout?.length > 0 ? error.stdout : Promise.reject(error)));
    }

    put(name, content, ...options) {
        return this.shoal(['put', ...options, '-', name], { input: content });
    }

    /** Starts a command that keeps running. Its output goes to NAME.log. */
    spawn(name, args, program = process.env.SHOAL) {
        const log = fs.openSync(this.path(`${name}.log`), 'w');
        this.#processes.set(name, spawn(program, args, { env: this.#env, stdio: ['ignore', log, log] }));
        fs.closeSync(log);
    }

    /** Starts a server, and returns its ready line. */
    start(name, args) {
        this.spawn(name, args);
        return waitFor(`${name} is ready`, () => {
            const log = fs.readFileSync(this.path(`${name}.log`), 'utf8');
            assert.ok(isRunning(this.#processes.get(name)), `${name} has exited:\n${log}`);
            return /^ready:.*\n/m.exec(log)?.[0];
        });
    }

    /** Starts a server that keeps its port across restarts. */
    async #listen(name, args) {
        const ready = await this.start(name, [...args, '--listen', `127.0.0.1:${this.#ports.get(name) ?? 0}`]);
        this.#ports.set(name, /127\.0\.0\.1:(\d+)/.exec(ready)[1]);
    }

    startNode(name, ticket) {
        return this.#listen(name, ['node', '-d', this.path(name), '--name', name, '--host', `${name}-host`,
            '--capacity', '2GiB', '--discovery', 'off', ...ticket ? ['--join', ticket] : []]);
    }

    /** With $FRONT, it serves `https` itself, or is below a path of `nginx`, which outlasts its restarts. */
    async startDashboard() {
        const front = process.env.FRONT ?? 'http';
        const { cert, key } = front === 'http' ? {} : makeCertificate(this.work);
        const options = { http: [], https: ['--cert', cert, '--key', key], nginx: ['--base-path', BASE_PATH] }[front];
        await this.#listen('web', ['web', ...assetOptions(), ...options]);
        if (front !== 'nginx') {
            this.url = `${front}://127.0.0.1:${this.#ports.get('web')}`;
        } else if (!this.url) {
            const { args, port } = await configureNginx(this.work, this.#ports.get('web'));
            this.spawn('nginx', args, 'nginx');
            await waitFor('nginx', () => isListening(port));
            this.url = `https://127.0.0.1:${port}${BASE_PATH}`;
        }
    }

    /** Starts an S3 gateway, and returns its address. */
    async startGateway() {
        await this.#listen('s3', ['s3']);
        return `http://127.0.0.1:${this.#ports.get('s3')}`;
    }

    async startAgent(name) {
        fs.chmodSync(this.work, 0o711);
        fs.writeFileSync(this.path('trust'), `${await this.shoal(['job', 'key'])}\n`);
        await this.start(name, ['agent', '--user', 'nobody', '--trust', this.path('trust'), '--name', name,
            '--dir', this.path(name), '--cpus', '4', '--memory', '8G', '--drain-time', '1s']);
    }

    async stop(name, signal = 'SIGTERM') {
        const child = this.#processes.get(name);
        if (isRunning(child)) {
            child.kill(signal);
            await once(child, 'exit');
        }
    }

    awaitHealthy() {
        return waitFor('a healthy swarm', async () => {
            const { verdict, arcs } = await this.json(['status']);
            return verdict.state === 'ok' && arcs.healthy === arcs.total;
        });
    }

    /** Creates a remote client with a stored login of the same name. */
    async addClient(name, ...rights) {
        await this.shoal(['login', '--as', name, await this.shoal(['invite', '--client', '--name', name, ...rights])]);
    }

    /** Starts a second dashboard below a path, and returns its address. */
    async startDashboardBelow(base, ...options) {
        await this.#listen('below', ['web', ...assetOptions(), '--base-path', base, ...options]);
        return `http://127.0.0.1:${this.#ports.get('below')}${base}`;
    }

    /** Returns a login link for a remote client, or else for the owner of alpha. */
    async loginLink(client, url = this.url) {
        const output = await this.shoal(['web', 'login', '--url', url, ...client ? ['-s', client] : []]);
        return /https?:\S+/.exec(output)[0];
    }
}
