import { link } from '../state/route.js';

/** Links to a KMS key under its first alias, or else under its id. */
export function KeyName({ arn, aliases }: { arn: string; aliases: readonly string[] }) {
  const [alias, ...more] = aliases;
  const title = [...aliases, arn].join('\n');
  return (
    <a href={link('keys', { key: arn })} class={alias ? undefined : 'mono'} title={title}>
      {alias ?? arn.slice(arn.lastIndexOf('/') + 1)}
      {more.length > 0 && <span class="muted"> +{more.length}</span>}
    </a>
  );
}
