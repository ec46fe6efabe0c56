package keyspan.jce;

import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;

/**
 * Keeps the JDK's own TLS and certificate code out of the HSM when the provider is listed early.
 *
 * <p>That code names no provider. For ciphers and signatures, Java chooses one by the key. For the
 * engines below it takes the first, which would import the key of every certificate, and get the
 * software secrets of each handshake. An application that names no provider still gets this one.
 */
final class JdkCallers {
  /** A MAC is among them because JSSE asks for its length before it gives it a key. */
  private static final List<String> CHOSEN_WITHOUT_KEY =
      Arrays.asList("KeyFactory", "KeyGenerator", "KeyPairGenerator", "Mac", "SecretKeyFactory");

  private static final String[] FRAMEWORK = {
    "keyspan.jce.", "java.security.", "javax.crypto.", "sun.security.jca."
  };
  private static final String[] JDK = {"sun.security.", "com.sun.crypto."};

  /** keytool and jarsigner are applications. */
  private static final String TOOLS = "sun.security.tools.";

  private JdkCallers() {}

  /** Throws if the JDK itself asks for such an engine. Java then tries the next provider. */
  static void decline(String type) throws NoSuchAlgorithmException {
    if (CHOSEN_WITHOUT_KEY.contains(type) && isCalledByJdk()) {
      throw new NoSuchAlgorithmException("CloudHSM leaves the JDK's own work to other providers");
    }
  }

  private static boolean isCalledByJdk() {
    for (StackTraceElement frame : new Throwable().getStackTrace()) {
      String name = frame.getClassName();
      if (!isIn(FRAMEWORK, name)) {
        return isIn(JDK, name) && !name.startsWith(TOOLS);
      }
    }
    return false;
  }

  private static boolean isIn(String[] packages, String className) {
    return Arrays.stream(packages).anyMatch(className::startsWith);
  }
}
