import { Option } from 'commander';
import type { Command } from '../command.js';

const load = (): Promise<typeof import('./token-verbs.js')> => import('./token-verbs.js');

const EXAMPLE = `
Tokens need the softhsm profile, which up --token selects:
  keyspan up --detach --token first:1234
  keyspan token create second --pin 5678
  eval "$(keyspan env)"
  pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --list-slots`;

export function define(program: Command): void {
  const group = program.add('token', 'tokens as in SoftHSM2').addHelpText('after', EXAMPLE);
  const onToken = (verb: string, help: string): Command =>
    group.add(verb, help).argument('<token>', 'its label or serial number');
  group
    .add('list', 'list the tokens, with their slots')
    .handleLazily(async () => (await load()).listTokens);
  const create = group
    .add('create', 'create a token; without an option, it asks for the PIN')
    .argument('<label>', 'up to 32 bytes')
    .addHelpText('after', EXAMPLE)
    .handleLazily(async () => (await load()).createToken);
  withPin(create, 'pin', "the user's PIN");
  withPin(create, 'so-pin', "the security officer's PIN; by default the user's");
  const show = onToken('show', 'show a token with its keys and other objects').handleLazily(
    async () => (await load()).showToken,
  );
  withPin(show, 'pin', "the user's PIN, to see private objects");
  onToken('delete', 'delete a token with all its objects')
    .asksFirst()
    .handleLazily(async () => (await load()).deleteToken);
}

function withPin(command: Command, name: string, help: string): void {
  const pin = new Option(`--${name} <pin>`, help);
  const file = new Option(`--${name}-file <file>`, 'read that PIN from the first line of a file');
  command.addOption(pin).addOption(file.conflicts(pin.attributeName()));
}
