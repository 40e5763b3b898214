// Selects one of two versions of the kernels, each compiled for its own instruction set. The selection is made once,
// and any thread may read it.

internal import CPlatformShims
internal import Glibc

/// The instruction set of kernels that are compiled more than once. All versions give bit-identical results.
@_documentation(visibility: internal)
public enum InstructionSet: Sendable, CaseIterable {
    /// The instructions for which every target with hot loops is compiled.
    case baseline
    /// AVX-512 with VBMI2 and VAES: Intel from Ice Lake, AMD from Zen 4.
    case avx512

    /// The widest instruction set of this processor, or `baseline` if the environment variable RELAXED_INSTRUCTIONS is `baseline`.
    public static let best: InstructionSet =
        avx512.isAvailable && (unsafe getenv("RELAXED_INSTRUCTIONS").map { unsafe String(cString: $0) }) != "baseline"
        ? .avx512 : .baseline

    /// Whether this processor supports it.
    public var isAvailable: Bool {
        switch self {
        case .baseline: true
        case .avx512: relaxed_has_avx512() != 0
        }
    }
}
