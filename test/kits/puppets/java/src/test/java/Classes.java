import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.KeyStore;
import java.security.Provider;
import java.security.SecureRandom;
import java.security.Security;
import java.time.Duration;
import java.util.List;
import javax.crypto.KeyGenerator;
import keyspan.junit.Fault;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/** What one class leaves to the next. They run in one JVM, in the order of their names. */
abstract class Classes {
  final String endpoint = System.getProperty("aws.endpointUrl");

  @Test
  void earlyAndSharedClientsUseItsInstallation(Keyspan keyspan) throws Exception {
    assertEquals(keyspan.aws().endpoint().toString(), endpoint);
    if (Security.getProvider("CloudHSM") == null) {
      Security.addProvider(new CloudHsmProvider());
    }
    keyspan.fault(Fault.call("C_GenerateRandom").delay(Duration.ofMillis(1)));
    SecureRandom.getInstance("AES-CTR-DRBG", "CloudHSM").nextBytes(new byte[16]);
    assertEquals(1, keyspan.faults().get(0).fired());
  }
}

@KeyspanTest({"--hsms", "2"})
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class Class1 extends Classes {
  @BeforeAll
  void killsForTheWholeClass(Keyspan keyspan) {
    keyspan.hsm("b").kill();
  }

  @RepeatedTest(2)
  void keepsThatKill(Keyspan keyspan) {
    assertEquals("KILLED", keyspan.hsm("b").state());
  }
}

@KeyspanTest({"--hsms", "2"})
class Class2 extends Classes {
  @Test
  void hasAllHsms(Keyspan keyspan) {
    assertEquals("ACTIVE", keyspan.hsm("b").state());
  }

  @RepeatedTest(2)
  void sessionTokensEndWithTheirAccessKeys(Keyspan keyspan) {
    assertNull(System.setProperty("aws.sessionToken", "first"));
    keyspan.newAccount().setSystemProperties();
    assertNull(System.setProperty("aws.sessionToken", "second"));
  }

  @Test
  void newTokensHaveTheirOwnLogins(Keyspan keyspan) throws Exception {
    for (Keyspan.Token token : List.of(keyspan.pkcs11(), keyspan.newToken(), keyspan.newToken())) {
      Provider provider = token.sunPkcs11();
      KeyStore keys = KeyStore.getInstance("PKCS11", provider);
      keys.load(null, token.pin().toCharArray());
      assertFalse(keys.aliases().hasMoreElements());
      String config =
          """
          --name = Storing
          library = "%s"
          slot = %d
          attributes(generate, *, *) = { CKA_TOKEN = true CKA_LABEL = 0h6b6579 }
          """;
      Provider storing = provider.configure(config.formatted(token.module(), token.slot()));
      KeyGenerator generator = KeyGenerator.getInstance("AES", storing);
      generator.init(256);
      generator.generateKey();
      keys.load(null, token.pin().toCharArray());
      assertEquals(1, keys.size());
    }
  }
}

@KeyspanTest({"--hsms", "1"})
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class Class3 extends Classes {
  @Nested
  @KeyspanTest({"--hsms", "2"})
  class WithOtherOptions {
    @Test
    void isRefused() {}
  }
}

@KeyspanTest({"--hsms", "1"})
class Class4 {
  Class4(Keyspan keyspan) {}

  @Test
  void isRefused() {}
}

@KeyspanTest({"--hsms", "1"})
class Class5 {
  @BeforeAll
  static void fails(Keyspan keyspan) throws Exception {
    KeyStore.getInstance("PKCS11", keyspan.pkcs11().sunPkcs11())
        .load(null, "a:wrong-pin".toCharArray());
  }

  @Test
  void neverRuns() {}
}
