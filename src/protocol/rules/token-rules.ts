// CloudHSM's rules about setting up a token, which never fail a check.
import { LIBRARY, type RuleTable } from './rule.js';

const TOKEN = { kind: 'token', clients: LIBRARY, source: 'guide' } as const;

export const TOKEN_RULES = {
  'token-init': {
    ...TOKEN,
    title: 'initializing a token or its PIN',
    problem: 'CloudHSM does not let PKCS #11 initialize a token or its PIN',
    rv: 'FUNCTION_NOT_SUPPORTED',
    reason: 'CloudHSM has neither C_InitToken nor C_InitPIN',
    advice: 'On CloudHSM, skip this call and create a crypto-user with cloudhsm-cli.',
  },
  'token-label': {
    ...TOKEN,
    title: 'selecting a token by its label',
    problem: "CloudHSM's token has a different label",
    outcome: 'different',
    reason: `CloudHSM's token always has the label "hsm1"`,
    advice: 'Make the label configurable, or use the first slot.',
    source: 'probe',
  },
  'several-tokens': {
    ...TOKEN,
    title: 'being logged in to several tokens at once',
    problem: 'CloudHSM has only one token for each cluster',
    outcome: 'different',
    reason: 'on CloudHSM, a token is a whole cluster',
    advice:
      'Each token needs a cluster of its own, which configure-pkcs11 add-cluster adds as a slot. ' +
      'Or keep all keys on one token, under different users.',
    adviceNeeds: ['configure-tool'],
    source: 'guide',
  },
  'security-officer': {
    ...TOKEN,
    title: 'a login as CKU_SO',
    problem: 'CloudHSM refuses a login as the security officer',
    reason: 'CloudHSM has no security officer in PKCS #11',
    advice: 'Manage users and trusted keys with cloudhsm-cli, as an admin.',
  },
  'pin-format': {
    ...TOKEN,
    title: 'a PIN without a user name',
    problem: 'CloudHSM refuses a PIN that is not user:password',
    reason: 'on CloudHSM, the PIN is the name and password of a crypto-user',
    advice: 'Use the PIN user:password, and make it configurable.',
  },
} as const satisfies RuleTable;
