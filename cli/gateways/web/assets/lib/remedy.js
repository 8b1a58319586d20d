/** Shows the advice of the server. */
import { h } from './dom.js';
import { sentence } from './format.js';

/** @param {string} remedy It becomes a sentence, and its quoted commands become code. */
export function withCommands(remedy) {
    return sentence(remedy).split(/'(shoal [^']*)'/).map((part, index) => index % 2 ? h('code', {}, part) : part);
}
