// The build copies wasm_exec.js from the Go distribution. It defines the class Go.
export {};
