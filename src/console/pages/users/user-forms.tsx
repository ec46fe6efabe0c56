import type { ComponentChildren } from 'preact';
import type { CliUser } from '../../../protocol/hsm/session-results.js';
import type { UserReport } from '../../../protocol/console/user-views.js';
import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useChoice, useField, useUnsavedField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import { explainMtls } from '../state/callers.js';
import { blameFields, type Action } from '../state/actions.js';
import type { Cluster } from '../state/live.js';
import { AdminHint } from './admin-hint.js';
import { NewPasswordField } from './new-password-field.js';
import {
  ADMIN_PASSWORD,
  blameAdminPassword,
  changeUser,
  deleteUser,
  type Admin,
} from './user-actions.js';
import { checkUserName } from './user-rules.js';

export interface FormProps {
  readonly cluster: Cluster;
  readonly report: UserReport;
  readonly onDone?: () => void;
}

/** @param props.existing a user that only some HSMs have */
export function CreateUser({ existing, ...props }: FormProps & { existing?: CliUser }) {
  const [name, role, password] = [useField(), useField('crypto-user'), useField()];
  const user = existing ?? { username: name.value.trim(), role: role.value as CliUser['role'] };
  const shown = { ...user, username: user.username || 'NAME' };
  const create = (admin: Admin): Action =>
    blameFields(changeUser('create', admin, { ...shown, password: password.value }), {
      HsmAlreadyExists: [existing ? 'Password' : 'Name'],
    });
  return (
    <Panel
      aside={existing && 'With the password that it already has'}
      title={existing ? 'Add it to the other HSMs' : 'New user'}
    >
      <AdminForm
        {...props}
        submit="Create the user"
        change={create}
        blocked={user.username === '' && 'Enter a name.'}
      >
        {!existing && (
          <TextField label="Name" required problem={checkUserName(user.username)} {...name} />
        )}
        {!existing && <Choice label="Role" choices={['crypto-user', 'admin']} {...role} />}
        <NewPasswordField label="Password" {...password} />
      </AdminForm>
    </Panel>
  );
}

export function ChangePassword({ target, ...props }: FormProps & { target: CliUser }) {
  const password = useField();
  return (
    <Panel title="Password" aside="A new password also unlocks the user">
      <AdminForm
        {...props}
        submit="Set the password"
        change={(admin) =>
          changeUser('change-password', admin, { ...target, password: password.value })
        }
        onDone={password.reset}
        passwordOf={target.username}
      >
        <NewPasswordField label="New password" {...password} />
      </AdminForm>
    </Panel>
  );
}

export function DeleteUser({ target, ...props }: FormProps & { target: CliUser }) {
  const name = useUnsavedField();
  return (
    <Panel title="Deletion" aside="This cannot be undone">
      <AdminForm
        {...props}
        submit="Delete the user"
        change={(admin) => deleteUser(admin, target)}
        blocked={name.value.trim() !== target.username && `Type ${target.username} to confirm.`}
      >
        <TextField label="Name of the user" required {...name} />
      </AdminForm>
    </Panel>
  );
}

interface AdminFormProps extends FormProps {
  readonly submit: string;
  readonly change: (admin: Admin) => Action;
  readonly blocked?: string | false;
  /** the user whose password the change replaces */
  readonly passwordOf?: string;
  readonly children: ComponentChildren;
}

/** A form for a change that an admin makes, who is logged in only while it runs. */
function AdminForm(props: AdminFormProps) {
  const { cluster, report, change, blocked, children } = props;
  const admins = (report.users ?? []).filter(({ role }) => role === 'admin');
  const unlocked = admins.filter(({ locked }) => locked !== 'true').map((one) => one.username);
  const name = useChoice(unlocked.includes('admin') ? 'admin' : unlocked[0]);
  const password = useField();
  const username = name.value;
  const admin = admins.find((one) => one.username === username);
  const approvals = Math.max(...(report.quorum ?? []).map(({ value }) => value.user));
  return (
    <ActionForm
      submit={props.submit}
      onDone={() => {
        if (username === props.passwordOf) password.reset();
        props.onDone?.();
      }}
      action={blameAdminPassword(
        change({ cluster: cluster.id, username, password: password.value }),
      )}
      blocked={
        explainMtls(cluster.id) ||
        (approvals > 1 && `This needs ${approvals} approvals. Use cloudhsm-cli with --approval.`) ||
        (admin?.mfa.length ? `${username} has a second factor. Use cloudhsm-cli.` : blocked)
      }
    >
      <div class="fields">
        {children}
        {(admins.length > 1 || admin?.username !== 'admin') && (
          <Choice
            label="Admin"
            choices={unlocked}
            whyNot={admin ? 'is locked after too many wrong passwords' : 'no longer exists'}
            {...name}
          />
        )}
        <TextField label={ADMIN_PASSWORD} type="password" required {...password} />
      </div>
      <AdminHint cluster={cluster.id} />
    </ActionForm>
  );
}
