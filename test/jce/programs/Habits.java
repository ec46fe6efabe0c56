import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.Signature;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Signs repeatedly. The argument is "wasteful", or else it shares one key between threads. */
public final class Habits {
  private static final int REPETITIONS = 52;
  private static final int THREADS = 200;

  private Habits() {}

  public static void main(String[] args) throws Exception {
    Check.addProvider();
    PrivateKey key = generate("orders").getPrivate();
    if (args[0].equals("wasteful")) {
      for (int i = 0; i < REPETITIONS; i++) {
        generate("temporary");
        sign((PrivateKey) Check.openStore().getKey("orders", null));
      }
      return;
    }
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    List<Future<byte[]>> results = new ArrayList<>();
    for (int i = 0; i < THREADS; i++) {
      results.add(threads.submit(() -> sign(key)));
      Thread.sleep(5);
    }
    for (Future<byte[]> result : results) {
      result.get();
    }
    threads.shutdown();
  }

  private static KeyPair generate(String label) throws Exception {
    return Check.generatePair(
        "EC",
        Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME256),
        Check.attributes(KeyAttribute.LABEL, label));
  }

  private static byte[] sign(PrivateKey key) throws Exception {
    return Check.sign(Signature.getInstance("SHA256withECDSA", Check.HSM), key, Check.MESSAGE);
  }
}
