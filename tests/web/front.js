/** A certificate for the loopback address, and nginx with the configuration of the manual. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';

export const BASE_PATH = '/shoal';
const MANUAL = new URL('../../cli/manual/web.md', import.meta.url);

/** A second call returns the same files. */
export function makeCertificate(folder) {
    const [cert, key] = ['web.pem', 'web.key'].map(name => path.join(folder, name));
    if (!fs.existsSync(cert)) {
        execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes',
            '-subj', '/CN=127.0.0.1', '-out', cert, '-keyout', key], { stdio: 'pipe' });
    }
    return { cert, key };
}

async function freePort() {
    const server = net.createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address();
    await once(server.close(), 'close');
    return port;
}

export async function isListening(port) {
    const socket = net.connect(port, '127.0.0.1');
    return once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy());
}

/** Returns the arguments of nginx, and the port on which it will serve HTTPS. */
export async function configureNginx(folder, dashboardPort) {
    const location = /```nginx\n(.*?)```/s.exec(fs.readFileSync(MANUAL, 'utf8'))[1].replace('3901', dashboardPort);
    const { cert, key } = makeCertificate(folder);
    const port = await freePort();
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(kind => `${kind}_temp_path nginx-tmp;`);
    fs.writeFileSync(path.join(folder, 'nginx.conf'), `
        daemon off; master_process off; pid nginx.pid;
        events {}
        http {
            access_log off; ${temporary.join(' ')}
            server { listen 127.0.0.1:${port} ssl; ssl_certificate ${cert}; ssl_certificate_key ${key}; ${location} }
        }`);
    return { args: ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], port };
}
