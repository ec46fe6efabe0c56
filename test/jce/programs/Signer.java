import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyReferenceSpec;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.Signature;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;

/** Signs as it is told on standard input, with a new token key. Its label is the argument. */
public final class Signer {
  private Signer() {}

  public static void main(String[] args) throws Exception {
    Check.addProvider();
    KeyPair pair =
        Check.generatePair(
            "EC",
            Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME256),
            Check.attributes(KeyAttribute.TOKEN, true, KeyAttribute.LABEL, args[0]));
    System.out.println(Base64.getEncoder().encodeToString(pair.getPublic().getEncoded()));
    PrivateKey key = pair.getPrivate();
    Scanner commands = new Scanner(System.in);
    while (commands.hasNext()) {
      try {
        System.out.println(
            switch (commands.next()) {
              case "sign" -> sign(key);
              case "reload" -> key = (PrivateKey) Check.openStore().getKey(args[0], null);
              case "reference" ->
                  sign(
                      (PrivateKey)
                          Check.openStore()
                              .getKey(KeyReferenceSpec.getInstance(Long.decode(commands.next()))));
              case "label" -> sign((PrivateKey) Check.openStore().getKey(commands.next(), null));
              case "create" -> NewKeys.create(commands.next(), commands.next());
              case "count" ->
                  Check.openStore()
                      .getKeys(Check.attributes(KeyAttribute.LABEL, commands.next()))
                      .size();
              case "children" ->
                  ProcessHandle.current()
                      .children()
                      .map(child -> "" + child.pid())
                      .collect(Collectors.joining(" "));
              default -> load(key, commands);
            });
      } catch (Exception e) {
        System.out.println(e);
      }
    }
  }

  private static String sign(PrivateKey key) throws Exception {
    return Base64.getEncoder()
        .encodeToString(
            Check.sign(Signature.getInstance("SHA256withECDSA", Check.HSM), key, Check.MESSAGE));
  }

  /** Signs in eight threads until the next command. */
  private static String load(PrivateKey key, Scanner commands) throws Exception {
    AtomicBoolean isOver = new AtomicBoolean();
    CountDownLatch warm = new CountDownLatch(100);
    List<FutureTask<Void>> threads = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      threads.add(
          new FutureTask<>(
              () -> {
                while (!isOver.get()) {
                  sign(key);
                  warm.countDown();
                }
                return null;
              }));
      new Thread(threads.get(i)).start();
    }
    warm.await();
    System.out.println("signing");
    commands.next();
    isOver.set(true);
    for (FutureTask<Void> thread : threads) {
      thread.get();
    }
    return "no failure";
  }
}
