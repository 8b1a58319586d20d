/** The page of a browser without a session. */
import { logIn } from './lib/api.js';
import { h, render } from './lib/dom.js';
import { errorText, sentence } from './lib/format.js';
import { textField } from './ui/fields.js';

/**
 * @param {string} title
 * @param {HTMLElement[]} fields
 * @param {() => Promise<void>} onLogin
 */
function loginForm(title, fields, onLogin) {
    const failure = h('p', { class: 'failure', role: 'alert' });
    const form = h('form', { 'aria-label': title },
        h('h2', {}, title), fields, failure, h('button', { type: 'submit', class: 'primary' }, 'Log in'));
    form.onsubmit = event => {
        event.preventDefault();
        const values = [...new FormData(form)].map(([name, value]) => [name, String(value).trim()]);
        render(failure);
        logIn(Object.fromEntries(values)).then(onLogin)
            .catch(error => render(failure, sentence(errorText(error))));
    };
    return form;
}

/** @param {() => Promise<void>} onLogin */
export function loginPage(onLogin) {
    const secret = { type: 'password', required: true, autocomplete: 'current-password' };
    return h('section', { class: 'card login' },
        h('h1', {}, 'Log in to Shoal'),
        loginForm('With an S3 key', [
            textField('access_key', 'Access key', { required: true, autocomplete: 'username' }),
            textField('secret', 'Secret key', secret),
        ], onLogin),
        loginForm('As a client', [
            textField('secret', 'Credentials', { ...secret, hint: 'The line that “shoal login --print” prints' }),
        ], onLogin),
        h('p', { class: 'muted' }, 'Or run ', h('code', {}, 'shoal web login'), ', and open the link that it prints.'));
}
