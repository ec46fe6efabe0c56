import { Option } from 'commander';
import type { Command } from '../command.js';
import { checked } from '../../terminal/option-values.js';

const load = (): Promise<typeof import('./token-verbs.js')> => import('./token-verbs.js');

const EXAMPLE = `
Start Keyspan with --token, and then add more:
  keyspan up --detach --token first:1234
  keyspan token create second --pin 5678
  keyspan token import first key.pem certificate.pem --label web --pin 1234
  eval "$(keyspan env)"
  pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --list-slots`;

const PIN_EXAMPLE = `
  keyspan token change-pin first --pin 1234 --new-pin 5678
  keyspan token change-pin first --so-pin 1234 --new-pin 5678

As in SoftHSM2, wrong PINs never lock a token. To test a locked one:
  keyspan fault add --call C_Login --error CKR_PIN_LOCKED`;

const parseId = checked((text) => /^(?:[\da-f]{2})+$/i.test(text), 'bytes in hex, such as 01');

export function define(program: Command): void {
  const group = program.add('token', 'tokens as in SoftHSM2').addHelpText('after', EXAMPLE);
  const onToken = (verb: string, help: string): Command =>
    group.add(verb, help).argument('<token>', "the token's label or serial number");
  group
    .add('list', 'list the tokens, with their slots')
    .handleLazily(async () => (await load()).listTokens);
  const create = group
    .add('create', 'create a token; prompts for the PIN unless you pass --pin or --pin-file')
    .argument('<label>', "the token's label, up to 32 bytes")
    .addHelpText('after', EXAMPLE)
    .handleLazily(async () => (await load()).createToken);
  withPin(create, 'pin', "the user's PIN");
  withPin(create, 'so-pin', "the security officer's PIN; by default the user's");
  const show = onToken('show', 'show a token with its keys and other objects').handleLazily(
    async () => (await load()).showToken,
  );
  withPin(show, 'pin', "the user's PIN; needed to show private objects");
  const imports = onToken('import', 'import a private key and its certificates')
    .argument('<files...>', 'the key and certificates, in PEM, DER or PKCS #12')
    .option('--label <label>', "the objects' label; by default the first file's name")
    .option('--id <hex>', "the objects' id; by default the SHA-1 of the public key", parseId)
    .handleLazily(async () => (await load()).importKey);
  withPin(
    imports,
    'pin',
    "the user's PIN; by default the PIN from keyspan env, if that PIN is for this token",
  );
  withPin(imports, 'password', 'the password of an encrypted file; prompted for by default');
  const change = onToken('change-pin', "change the user's PIN, or reset a forgotten one")
    .addHelpText('after', PIN_EXAMPLE)
    .handleLazily(async () => (await load()).changePin);
  withPin(change, 'new-pin', 'the new PIN; prompted for by default');
  withPin(
    change,
    'pin',
    'the old PIN; by default the PIN from keyspan env, if that PIN is for this token',
  );
  withPin(change, 'so-pin', "the security officer's PIN, instead of the old PIN");
  onToken('delete', 'delete a token with all its objects')
    .asksFirst()
    .handleLazily(async () => (await load()).deleteToken);
}

function withPin(command: Command, name: string, help: string): void {
  const pin = new Option(`--${name} <${name.replace(/^\w+-/, '')}>`, help);
  const file = new Option(
    `--${name}-file <file>`,
    `read the value of --${name} from the first line of this file`,
  );
  command.addOption(pin).addOption(file.conflicts(pin.attributeName()));
}
