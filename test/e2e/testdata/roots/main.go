// Command roots prints the subjects of the root certificates that a Go program trusts by default, one on each line.
package main

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"log"
)

func main() {
	pool, err := x509.SystemCertPool()
	if err != nil {
		log.Fatal(err)
	}
	for _, der := range pool.Subjects() { // complete on Linux, where the pool is read from files
		var subject pkix.RDNSequence
		if _, err := asn1.Unmarshal(der, &subject); err != nil {
			log.Fatal(err)
		}
		fmt.Println(subject)
	}
}
