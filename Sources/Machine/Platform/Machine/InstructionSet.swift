// Selects one of two versions of the kernels, each compiled for its own instruction set. The selection is made once,
// and any thread may read it.

internal import CPlatformShims
internal import Glibc

/// The instruction set of kernels that are compiled more than once. All versions give bit-identical results.
package enum InstructionSet: Sendable, CaseIterable {
    /// The instructions for which every target with hot loops is compiled.
    case baseline
    /// AVX-512 with VBMI2 and VAES: Intel from Ice Lake, AMD from Zen 4.
    case avx512

    /// The widest instruction set of this processor, or `baseline` if the environment variable RELAXED_INSTRUCTIONS is
    /// `baseline`.
    package static let best: InstructionSet = avx512.isAvailable && !isKeptToBaseline ? .avx512 : .baseline

    /// Like `best`, for matrix products. Their wide kernels use neither VBMI2 nor VAES, so Skylake and Cascade Lake run
    /// them, too. `Tests/Checks/Processors/matrix-instructions` checks that in the compiled code.
    package static let bestForMatrices: InstructionSet =
        avx512.isAvailableForMatrices && !isKeptToBaseline ? .avx512 : .baseline

    private static var isKeptToBaseline: Bool {
        unsafe getenv("RELAXED_INSTRUCTIONS").map { unsafe String(cString: $0) } == "baseline"
    }

    package var isAvailableForMatrices: Bool { self == .baseline || relaxed_has_x86_64_v4() != 0 }

    /// Whether this processor supports it.
    package var isAvailable: Bool {
        switch self {
        case .baseline: true
        case .avx512: relaxed_has_avx512() != 0
        }
    }
}
