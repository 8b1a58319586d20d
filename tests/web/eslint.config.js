/** The rules of tests/lint/javascript.sh. Paths are relative to the top of the tree. */
import { createRequire } from 'node:module';

// Unlike import, require follows $NODE_PATH.
const require = createRequire(import.meta.url);
const globals = require('globals');
const stylistic = require('@stylistic/eslint-plugin');

const MARKUP_SINKS = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'setHTMLUnsafe', 'srcdoc'];

export default [
    require('@eslint/js').configs.recommended,
    stylistic.configs.customize({ indent: 4, semi: true, braceStyle: '1tbs', quoteProps: 'as-needed' }),
    {
        rules: {
            '@stylistic/arrow-parens': ['error', 'as-needed'],
            '@stylistic/max-len': ['error', { code: 120, ignoreRegExpLiterals: true }],
            '@stylistic/multiline-ternary': 'off',
            curly: 'error',
            eqeqeq: 'error',
            'max-lines': ['error', 1000],
            'max-lines-per-function': ['error', 70],
            'no-var': 'error',
            'prefer-const': 'error',
        },
    },
    {
        files: ['cli/**'],
        languageOptions: { globals: globals.browser },
        rules: {
            'no-console': 'error',
            'no-eval': 'error',
            'no-implied-eval': 'error',
            'no-new-func': 'error',
            'no-restricted-properties': ['error',
                ...MARKUP_SINKS.map(property => ({ property, message: 'Build elements with lib/dom.js.' }))],
        },
    },
    {
        // The tests send some functions to the browser.
        files: ['tests/**'],
        languageOptions: { globals: { ...globals.node, document: 'readonly', window: 'readonly' } },
    },
];
