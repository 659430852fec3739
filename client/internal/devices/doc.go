// Package devices manages the devices of an account and their keys. It creates and restores accounts, links,
// approves and revokes devices, contests recoveries, rotates generations, and publishes and erases day keys.
// Package account defines the formats and the cryptography.
package devices
