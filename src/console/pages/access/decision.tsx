import { lastPart, parseArn } from '../../../core/arn.js';
import { capitalize } from '../../../core/text/capitalize.js';
import { adviseOnCondition } from '../../../protocol/aws/condition-advice.js';
import { omitAliasCondition, warnOfKeyId } from '../../../protocol/aws/key-id-advice.js';
import type {
  ExplainedPart,
  ExplainedStatement,
  PolicyExplanation,
  PolicyFix,
} from '../../../protocol/aws/policy-explanation.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Notice, Panel } from '../components/layout.js';
import { Mark, Shape } from '../components/status.js';
import { usePrincipals } from '../state/principals.js';
import type { Query } from '../state/query.js';

const POLICY_NAMES: Readonly<Record<string, string>> = {
  'identity-based policy': 'IAM policy',
  'permissions boundary': 'Permissions boundary',
  'session policy': 'Session policy',
};

interface DecisionProps {
  readonly saved: Query<PolicyExplanation>;
  /** the decision under the edited policy, if there is one */
  readonly drafted: Query<PolicyExplanation> | undefined;
  /** what is doubtful about the key policy in the editor */
  readonly remarks: readonly string[];
  /** whether the question comes from the audit record of a denial */
  readonly wasDenied: boolean;
  /** adds a statement to the key policy in the editor */
  readonly onAdd: ((statement: object) => void) | undefined;
}

export function Decision({ saved, drafted, remarks, wasDenied, onAdd }: DecisionProps) {
  const { data: explanation, isOutdated } = drafted ?? saved;
  if (!explanation || isOutdated) return <NoDecision isPending={isOutdated ?? false} />;
  const { allowed, reason, denial, principal, kms, isKeyUnchecked } = explanation;
  const stateRefusal = explanation.stateRefusal ?? kms?.stateRefusal;
  const verdict = allowed ? 'Allowed' : 'Denied';
  const decided = drafted ? `${verdict} with your edit` : verdict;
  const unchecked = isKeyUnchecked && 'no key was checked';
  const caveat = allowed && (stateRefusal ? "refused for the key's state" : unchecked);
  const current = saved.isOutdated ? undefined : saved.data;
  const comparison = current && `Under the saved policy: ${current.allowed ? 'allowed' : 'denied'}`;
  return (
    <Panel title="Decision" aside={drafted && comparison}>
      <Notice tone={caveat ? 'warn' : allowed ? 'yes' : 'bad'} role="status">
        <strong class="verdict">{caveat ? `${decided}, but ${caveat}` : decided}</strong>
        <p>{(allowed && stateRefusal) || (denial?.reason ?? reason)}</p>
      </Notice>
      {wasDenied && current?.allowed && (
        <Notice tone="warn">
          The saved policies allow it, but the audit log says that this request was denied. Either
          something has changed since, or the denial depends on what the record lacks, such as a
          session policy or a Referer header.
        </Notice>
      )}
      {remarks.map((remark) => (
        <Notice key={remark} tone="warn">
          {capitalize(remark)}
        </Notice>
      ))}
      <Policies explanation={explanation} />
      {kms && (
        <>
          <p>
            For the data key, S3 calls <code>{kms.action}</code> on the key.
          </p>
          <Policies explanation={kms} />
        </>
      )}
      {denial?.failsOnCondition && <p>{adviseOnCondition(denial)}</p>}
      {denial?.fixes.map((fix) => (
        <Fix key={fix.where} fix={fix} principal={principal} onAdd={onAdd} />
      ))}
    </Panel>
  );
}

const NoDecision = ({ isPending }: { isPending: boolean }) => (
  <Panel title="Decision">
    <Notice tone={isPending ? 'busy' : 'off'} role="status">
      {isPending ? 'Deciding' : 'There is no decision until your edit is a valid policy.'}
    </Notice>
  </Panel>
);

/** Each session of a role has another ARN, so a policy must name the role. */
function useLastingArn(principal: string): string {
  const { partition, account, resource = '' } = parseArn(principal) ?? {};
  const [kind, role] = resource.split('/');
  const known = usePrincipals(account);
  if (kind !== 'assumed-role') return principal;
  const start = `arn:${partition}:iam::${account}:role/`;
  return known.find((arn) => arn.startsWith(start) && lastPart(arn) === role) ?? start + role;
}

function Policies({ explanation: { action, policies } }: { explanation: PolicyExplanation }) {
  const resourcePolicy = action.startsWith('s3:') ? 'Bucket policy' : 'Key policy';
  return policies.map(({ type, statements }, at) => (
    <div key={at}>
      <h3>{type === 'resource-based policy' ? resourcePolicy : (POLICY_NAMES[type] ?? type)}</h3>
      <ol class="statements">
        {statements.map((statement) => (
          <Statement key={statement.number} statement={statement} />
        ))}
      </ol>
    </div>
  ));
}

function Statement({ statement }: { statement: ExplainedStatement }) {
  const { number, sid, effect, applies, delegates, parts } = statement;
  const outcome = delegates
    ? 'Leaves it to IAM policies'
    : effect === 'Allow'
      ? 'Allows it'
      : 'Denies it';
  const tone = delegates ? 'warn' : effect === 'Allow' ? 'yes' : 'bad';
  return (
    <li>
      <div class="row">
        <span class="zone-letter">{number}</span>
        <strong>{effect}</strong>
        <span class="sid">{sid}</span>
        {applies ? <Mark tone={tone}>{outcome}</Mark> : <Mark tone="off">Does not apply</Mark>}
      </div>
      <ul>
        {parts.map((part) => (
          <Part key={part.part} {...part} />
        ))}
      </ul>
    </li>
  );
}

const Part = ({ part, matched, wanted, given, flaw }: ExplainedPart) => (
  <li class={matched ? 'part muted' : 'part'}>
    <Shape tone={matched ? 'yes' : 'bad'} />
    <span>
      {part} <code>{wanted.join(', ')}</code>
      {matched ? (
        <span class="unseen"> matches</span>
      ) : (
        <span class="mismatch">
          {' '}
          but the request has {given ? <code>{given.join(', ')}</code> : 'no such key'}
        </span>
      )}
      {flaw && <span class="mismatch"> ({flaw})</span>}
    </span>
  </li>
);

function Fix({
  fix,
  principal,
  onAdd,
}: { fix: PolicyFix; principal: string } & Pick<DecisionProps, 'onAdd'>) {
  const AWS = useLastingArn(principal);
  const { Effect, Principal = { AWS }, Action } = fix.statement;
  const Condition = omitAliasCondition(fix.statement.Condition);
  const text = JSON.stringify(fix.statement, null, 2);
  // within one account, a key policy can allow whatever an IAM policy can
  const isForKms = [Action].flat().every((name) => name.startsWith('kms:'));
  const isGranting =
    fix.policy === 'resource-based policy' || fix.policy === 'identity-based policy';
  const warning = warnOfKeyId([fix]);
  const canAdd = onAdd && isForKms && isGranting;
  return (
    <div class="stack">
      <div>
        <h3>The smallest statement that would allow it</h3>
        <p class="muted">Add it to {fix.where}.</p>
      </div>
      <CodeBlock label={`Statement for ${fix.where}`} text={text} />
      {warning && <p class="muted">{warning}</p>}
      <div class="row">
        {canAdd && (
          <button
            type="button"
            onClick={() => onAdd({ Effect, Principal, Action, Resource: '*', Condition })}
          >
            {fix.statement.Principal
              ? 'Add it in the editor'
              : 'Allow it in the key policy instead'}
          </button>
        )}
        <CopyButton text={text} what="the statement" isNamed />
      </div>
    </div>
  );
}
