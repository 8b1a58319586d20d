/**
 * Previews a file. Its content never becomes part of this page's document: the browser's media elements and its PDF
 * viewer load it themselves, and anything else becomes a text node.
 */
import { apiUrl } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { size, visible } from '../lib/format.js';
import { baseName } from './entry.js';

const IMAGE_BYTES_MAX = 32 * 1024 * 1024;
const TEXT_BYTES_MAX = 256 * 1024;

/**
 * Returns null unless the bytes are UTF-8 text.
 * @param {ArrayBuffer} bytes
 * @param {boolean} cut They may end within a character.
 */
function decode(bytes, cut) {
    try {
        const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: cut });
        return text.includes('\0') ? null : text;
    } catch {
        return null;
    }
}

/**
 * The server chooses the type. It sends only those that are safe, and otherwise application/octet-stream.
 * @param {string} name
 * @param {import('../lib/types.js').FileDetails} file
 * @returns {Promise<import('../lib/dom.js').Child>}
 */
export async function preview(name, { version, size: bytes }) {
    const src = apiUrl('content', { name, version, preview: true });
    const response = await fetch(src, { headers: { Range: `bytes=0-${TEXT_BYTES_MAX - 1}` }, cache: 'no-store' });
    const start = await response.arrayBuffer();
    const type = response.headers.get('Content-Type') ?? '';
    const label = `Preview of ${visible(baseName(name))}`;
    /** @param {Event} event */
    const onerror = event => /** @type {Element} */ (event.target).replaceWith(
        h('p', { class: 'muted' }, 'This browser cannot show the file.'));
    const common = { class: 'preview', 'data-key': version, src, onerror };
    if (!response.ok || bytes === 0) {
        return null;
    }
    if (type.startsWith('image/')) {
        return bytes <= IMAGE_BYTES_MAX && h('img', { ...common, alt: label });
    }
    if (type.startsWith('audio/') || type.startsWith('video/')) {
        return h(type.startsWith('audio/') ? 'audio' : 'video',
            { ...common, controls: true, preload: 'metadata', 'aria-label': label });
    }
    if (type === 'application/pdf') {
        return navigator.pdfViewerEnabled && h('iframe', { ...common, title: label });
    }
    const cut = bytes > TEXT_BYTES_MAX;
    const text = decode(start, cut);
    return text !== null && [
        h('pre', { class: 'log preview', tabindex: 0, role: 'group', 'aria-label': label }, text),
        cut && h('small', {}, `The first ${size(TEXT_BYTES_MAX)}`),
    ];
}
