import type { ComponentChildren } from 'preact';
import type { KeyTrouble, NamedKeys, Remedy } from '../../../protocol/keyspan/key-actions.js';
import { link } from '../state/route.js';
import { Command } from './command.js';
import { KeyName } from './key-name.js';
import { Notice } from './layout.js';

/** A finding about keys, with the way out. Its children list the keys. */
export function Finding(props: {
  tone: 'bad' | 'warn';
  title: string;
  remedy: Remedy;
  children?: ComponentChildren;
}) {
  const { advice, commands } = props.remedy;
  return (
    <Notice tone={props.tone}>
      <div class="stack">
        <p>
          <strong>{props.title}</strong>
        </p>
        {props.children}
        {advice && <p>{advice}</p>}
        {commands.length > 0 && <Command text={commands.join('\n')} />}
      </div>
    </Notice>
  );
}

export const KeyLinks = ({ keys, keyCount }: NamedKeys) => (
  <>
    {keys.map((key) => (
      <KeyName key={key.arn} {...key} />
    ))}
    {keyCount > keys.length && <span>and {keyCount - keys.length} more</span>}
  </>
);

/** A notice for each reason why KMS keys do not work, with links to the keys and their store. */
export const KeyTroubles = ({ troubles = [] }: { troubles: readonly KeyTrouble[] | undefined }) => (
  <>
    {troubles.map(({ reason, keyStore, keys = [], keyCount = 0, ...remedy }) => (
      <Finding key={reason} tone="bad" title={reason} remedy={remedy}>
        {(keyStore ?? keys[0]) && (
          <p class="row">
            <KeyLinks keys={keys} keyCount={keyCount} />
            {keyStore && <a href={link('key-stores', { id: keyStore })}>Open the key store</a>}
          </p>
        )}
      </Finding>
    ))}
  </>
);
