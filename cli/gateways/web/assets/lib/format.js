/** Formats numbers, times and names for people. */

const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];

/** The characters that the commands escape too (cli/term/format.c). They are invisible or reorder the text. */
const HIDDEN = /[\p{Cc}\u00ad\u061c\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f\uef00-\uefff\ufeff\u{e0000}-\u{e007f}]/gu;

/** A control sequence, a command string with its terminator, or another escape sequence (ECMA-48 §5.4 and §5.6). */
// eslint-disable-next-line no-control-regex -- These sequences consist of control characters.
const ESCAPE_SEQUENCE = /\x1b(\[[0-?]*[ -/]*[@-~]|[\]P^_][^\x07\x1b\n]*(\x07|\x1b\\)?|[ -/]*[0-~])/g;

/** @param {number} bytes */
export function size(bytes) {
    let unit = 0;
    for (; bytes >= 1023.95 && unit + 1 < SIZE_UNITS.length; unit++) {
        bytes /= 1024;
    }
    return `${Number(bytes.toFixed(unit === 0 ? 0 : 1))}\u00a0${SIZE_UNITS[unit]}`;
}

/** @param {number} bytesPerSecond */
export function rate(bytesPerSecond) {
    return `${size(bytesPerSecond)}/s`;
}

/** @param {number} value */
export function number(value) {
    return value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/**
 * @param {number} value
 * @param {string} noun A noun whose plural ends with an added "s".
 */
export function count(value, noun) {
    return `${number(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** @param {number} fraction */
export function percent(fraction) {
    return `${number(fraction * 100)}%`;
}

/** @param {number} ms */
export function duration(ms) {
    const seconds = Math.max(0, Math.round(ms / 1000));
    if (seconds < 60) {
        return `${seconds}\u00a0s`;
    }
    const minutes = Math.round(seconds / 60);
    if (minutes < 120) {
        return `${minutes}\u00a0min`;
    }
    const hours = Math.round(minutes / 60);
    return hours < 48 ? `${hours}\u00a0h` : `${Math.round(hours / 24)}\u00a0days`;
}

/** @param {number} value */
function twoDigits(value) {
    return String(value).padStart(2, '0');
}

/** @param {string | number} time RFC 3339, or milliseconds since 1970. The result is in local time. */
export function clock(time) {
    const date = new Date(time);
    return [date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(':');
}

/** @param {string | number | null | undefined} time As for `clock`. */
export function dateTime(time) {
    const date = new Date(time ?? NaN);
    return Number.isNaN(date.getTime())
        ? '–'
        : `${[date.getFullYear(), date.getMonth() + 1, date.getDate()].map(twoDigits).join('-')} ${clock(+date)}`;
}

/** @param {string} name A user's name for something. Its hidden characters become escapes. */
export function visible(name) {
    return name.replace(HIDDEN, character => `\\u${character.codePointAt(0)?.toString(16).padStart(4, '0')}`);
}

/** @param {string} text A user's text of any number of lines. As `visible`, but line ends and tabs stay. */
export function visibleLines(text) {
    return text.split(/(\r?\n|\t)/).map((part, index) => index % 2 ? part : visible(part)).join('');
}

/** @param {string} text The output of a program. Its sequences and controls for a terminal are dropped. */
export function withoutEscapes(text) {
    return text.replace(ESCAPE_SEQUENCE, '').replace(/\r+\n?/g, '\n').replace(/[^\P{Cc}\n\t]/gu, '');
}

/** @param {string} text A message of the server, which starts in lower case and has no full stop. */
export function sentence(text) {
    return text.replace(/^[a-z](?=[a-z]* )/, letter => letter.toUpperCase()).replace(/(?<=[^.!?\s])\s*$/, '.');
}

/** @param {unknown} error */
export function errorText(error) {
    return error instanceof Error ? error.message : String(error);
}

/** @param {string[]} words Returns them as a command line for a POSIX shell. */
export function commandLine(words) {
    return words.map(word => /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll('\'', '\'\\\'\'')}'`).join(' ');
}
