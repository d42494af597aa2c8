<!-- The libraries of Tour.java. test_kiwi.py copies them into its folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>witan</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../support/foreign</relativePath>
  </parent>
  <artifactId>kiwi-tour</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.kiwiproject</groupId>
      <artifactId>consul-client</artifactId>
      <version>1.12.2</version>
    </dependency>
  </dependencies>
</project>
