package keyspan.jce.bridge;

import com.amazonaws.cloudhsm.jce.jni.exception.FailedLoginException;
import com.amazonaws.cloudhsm.jce.provider.authentication.AuthenticationStrategyCallback;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.LoginException;

/** Gets the credentials of a login, as {@code user:password} in UTF-8. */
public final class Pins {
  private Pins() {}

  /** Asks a handler in both ways, because applications answer only one of them. */
  public static byte[] ask(CallbackHandler handler) throws LoginException {
    if (handler == null) {
      throw new LoginException("A login needs a CallbackHandler");
    }
    AuthenticationStrategyCallback strategy = new AuthenticationStrategyCallback();
    PasswordCallback password = new PasswordCallback("user:password", false);
    offer(handler, password);
    if (password.getPassword() != null) {
      byte[] pin = encode(password.getPassword());
      password.clearPassword();
      return pin;
    }
    offer(handler, strategy);
    if (strategy.getAuthenticationStrategy() == null) {
      throw new FailedLoginException("The CallbackHandler gave no credentials");
    }
    return encode(strategy.getAuthenticationStrategy().toKeyspanPin());
  }

  /** Returns the credentials in the system properties or else the environment, or null. */
  static byte[] findImplicit() {
    byte[] pin = join(System.getProperty("HSM_USER"), System.getProperty("HSM_PASSWORD"));
    return pin != null ? pin : join(System.getenv("HSM_USER"), System.getenv("HSM_PASSWORD"));
  }

  private static byte[] join(String user, String password) {
    return user == null || password == null ? null : encode((user + ':' + password).toCharArray());
  }

  private static void offer(CallbackHandler handler, Callback callback) throws LoginException {
    try {
      handler.handle(new Callback[] {callback});
    } catch (UnsupportedCallbackException e) {
      // it may support the other one
    } catch (IOException e) {
      LoginException failure = new LoginException("The CallbackHandler failed");
      failure.initCause(e);
      throw failure;
    }
  }

  private static byte[] encode(char[] pin) {
    ByteBuffer encoded = StandardCharsets.UTF_8.encode(CharBuffer.wrap(pin));
    byte[] bytes = Arrays.copyOf(encoded.array(), encoded.limit());
    Arrays.fill(encoded.array(), (byte) 0);
    Arrays.fill(pin, '\0');
    return bytes;
  }
}
