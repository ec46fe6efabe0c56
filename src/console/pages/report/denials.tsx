import { shortenArn } from '../../../core/arn.js';
import { adviseOnCondition } from '../../../protocol/aws/condition-advice.js';
import { warnOfKeyId } from '../../../protocol/aws/key-id-advice.js';
import type { PolicyFix } from '../../../protocol/aws/policy-explanation.js';
import { toDenialId, WITHHELD_VALUE, type Denial } from '../../../protocol/keyspan/denial.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Details, Panel } from '../components/layout.js';
import { plural } from '../state/format.js';
import { link } from '../state/route.js';

export const Denials = ({ denials }: { denials: readonly Denial[] }) => (
  <Panel title="Denied by a policy" flush>
    <ul class="findings" aria-label="Denials">
      {denials.map((denial) => (
        <DenialItem key={toDenialId(denial)} {...denial} />
      ))}
    </ul>
  </Panel>
);

/** The audit log has no name for the caller of an unsigned request. */
const toSearched = (caller: string): string => (caller.startsWith('arn:') ? caller : 'unknown');

const DenialItem = ({ action, caller, resource, reason, remedy, count }: Denial) => (
  <li class="stack">
    <div class="row">
      <h3>{action}</h3>
      <span class="muted">{plural(count, 'time')}</span>
      <a
        href={link('audit', { action, caller: toSearched(caller), key: resource, denied: 'only' })}
      >
        Show the requests
      </a>
    </div>
    <Details
      items={[
        ['Caller', shortenArn(caller)],
        ['Resource', resource && <code>{shortenArn(resource)}</code>],
        ['Why', reason],
        ['Fix', <Remedy remedy={remedy} />],
      ]}
    />
  </li>
);

function Remedy({ remedy }: Pick<Denial, 'remedy'>) {
  if (!remedy) return <>The record does not say which statement would allow it.</>;
  if (remedy.failsOnCondition) return <>{adviseOnCondition(remedy)}</>;
  if (remedy.fixes.length === 0) {
    return (
      <>No added statement can allow it. If a statement denies it, narrow or remove that one.</>
    );
  }
  const warning = warnOfKeyId(remedy.fixes);
  return (
    <div class="stack">
      {remedy.fixes.map((fix, at) => (
        <Fix key={at} {...fix} />
      ))}
      {warning && <p>{warning}</p>}
    </div>
  );
}

function Fix({ where, statement }: PolicyFix) {
  const text = JSON.stringify(statement, null, 2);
  const values = Object.values(statement.Condition ?? {}).flatMap((keys) => Object.values(keys));
  return (
    <>
      <p>Add this to {where}:</p>
      <CodeBlock label={`A statement for ${where}`} text={text} />
      {values.includes(WITHHELD_VALUE) && (
        <p>
          A report keeps no values of conditions. Replace <code>{WITHHELD_VALUE}</code> with the one
          in the request's audit record.
        </p>
      )}
      <div>
        <CopyButton text={text} what="the statement" isNamed />
      </div>
    </>
  );
}
