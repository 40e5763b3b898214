// Calls a yardstick's functions in this process, so that both sides work on the same memory. Any thread may use it.

import Foundation

/// A yardstick's C sources, compiled as a shared library.
@safe package struct YardstickLibrary: @unchecked Sendable {
    // This is safely Sendable, because the library is never closed and so its handle stays valid.
    private let handle: UnsafeMutableRawPointer

    /// Compiles and loads `sources`. If they are missing, do not compile or do not load, it prints the reason and
    /// returns nil.
    package init?(_ name: String, compiler: String = "gcc", sources: [String], options: [String], scratch: String) {
        let library = Yardstick.compile(
            name + ".so", compiler: compiler, sources: sources, options: options + ["-shared", "-fPIC"],
            scratch: scratch)
        guard let library else { return nil }
        guard let handle = unsafe dlopen(library.path, RTLD_NOW | RTLD_LOCAL) else {
            print("C reference library \(name) does not load: \(unsafe String(cString: dlerror()))")
            return nil
        }
        unsafe self.handle = unsafe handle
    }

    /// The function called `name`. Its C type must be `Function`.
    package func function<Function>(_ name: String, as: Function.Type) throws -> Function {
        guard let symbol = unsafe dlsym(handle, name) else { throw WrongResult("the C library has no \(name)") }
        return unsafe unsafeBitCast(symbol, to: Function.self)
    }
}
