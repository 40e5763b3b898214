// Defines the value that tells `train` and `staleness` apart during planning.

/// The purpose of an experiment. It decides the default algorithms, worker counts and epochs.
///
/// Only the planning knows the purpose. It turns the purpose into options of the single runs, such as
/// `TrainingOptions.needsStaleness`.
package enum RunPurpose {
    /// Train a model with one worker count, as `relaxed train` does.
    case training
    /// Measure tau and the speed-up over several worker counts, as `relaxed staleness` does.
    case staleness
}
