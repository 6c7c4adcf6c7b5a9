package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** A service that has only Spring Boot's own metrics. */
@SpringBootApplication
@RestController
public class Shop {
    public static void main(String[] args) {
        SpringApplication.run(Shop.class, args);
    }

    /** Answers with the status that the caller asks for. */
    @GetMapping("/orders/{status}")
    ResponseEntity<String> order(@PathVariable("status") int status) {
        return ResponseEntity.status(status).body("order");
    }
}
