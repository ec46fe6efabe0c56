package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.jni.exception.ProviderInitializationException;
import java.io.IOException;
import java.security.AuthProvider;
import java.util.List;
import javax.security.auth.Subject;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.login.LoginException;
import keyspan.jce.Services;
import keyspan.jce.bridge.BridgeCommand;
import keyspan.jce.bridge.Pins;
import keyspan.jce.bridge.Token;

/**
 * Keyspan's stand-in for the JCE provider of AWS CloudHSM. Each instance is one connection to a
 * cluster, with its own login. It logs in by itself if {@code HSM_USER} and {@code HSM_PASSWORD}
 * are set as system properties or environment variables.
 */
public class CloudHsmProvider extends AuthProvider {
  public static final String PROVIDER_NAME = "CloudHSM";
  public static final String CLOUDHSM_KEYSTORE_TYPE = "CloudHSM";

  private static final long serialVersionUID = 1L;
  private static final double VERSION = 5.18;
  private static final String INFO = "Keyspan's emulation of the AWS CloudHSM JCE provider";

  private final transient Token token;
  private transient volatile CallbackHandler defaultHandler;

  /** Connects to the cluster in {@code cloudhsm-jce.cfg}. */
  public CloudHsmProvider() throws IOException, ProviderInitializationException, LoginException {
    this(PROVIDER_NAME, BridgeCommand.withConfigFile());
  }

  public CloudHsmProvider(CloudHsmProviderConfig config)
      throws IOException, ProviderInitializationException, LoginException {
    this(config.chooseProviderName(), BridgeCommand.withConfig(config.toJson()));
  }

  private CloudHsmProvider(String name, List<String> command) throws IOException, LoginException {
    super(name, VERSION, INFO);
    token = Token.start(name, command);
    // the bridge starts in the meantime
    for (Service service : Services.list(this, token)) {
      putService(service);
    }
    token.awaitConnection();
  }

  /**
   * Logs in as a crypto-user. The handler answers either a {@link PasswordCallback} with {@code
   * user:password}, or an {@link AuthenticationStrategyCallback}.
   *
   * @throws IllegalStateException if the provider has logged in by itself
   */
  @Override
  public void login(Subject subject, CallbackHandler handler) throws LoginException {
    token.logIn(Pins.ask(handler != null ? handler : defaultHandler));
  }

  /** Logs out, which deletes the session keys. */
  @Override
  public void logout() throws LoginException {
    token.logOut();
  }

  @Override
  public void setCallbackHandler(CallbackHandler handler) {
    defaultHandler = handler;
  }
}
