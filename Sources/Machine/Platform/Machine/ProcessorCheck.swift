// Checks that this processor has the instructions for which the targets with hot loops are compiled. The main thread
// calls it once, before any of these targets runs.

internal import CPlatformShims

/// The check for the instruction set of the targets with hot loops (see `Package.swift`).
package enum ProcessorCheck {
    /// Throws if the processor lacks instructions that the targets with hot loops need. On x86-64 they need x86-64-v3
    /// and AES (Intel from 2013, AMD from 2015). On arm64 they need Armv8.2-A and AES.
    package static func run() throws(InputError) {
        guard relaxed_has_compiled_instructions() != 0 else {
            #if arch(arm64)
                throw InputError(
                    at: "this processor", found: "no Armv8.2-A or no AES",
                    expected: "the instruction set Armv8.2-A with AES")
            #else
                throw InputError(
                    at: "this processor", found: "no AVX2, FMA, BMI2 or AES",
                    expected: "the instruction set x86-64-v3 with AES")
            #endif
        }
    }
}
