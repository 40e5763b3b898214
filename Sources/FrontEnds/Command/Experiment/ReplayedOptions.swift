// Completes the options of `--replay` from the recorded order. Runs on the main thread.

import Platform
import Training

extension [String: String] {
    /// These options, and the recorded run's value for each setting that they leave open. Unchanged without `--replay`,
    /// and if its file cannot be read: the planning reports that.
    var completedForReplay: Self {
        guard let path = self[Setting.replay.name], let order = try? RecordedOrder(reading: path) else { return self }
        var texts = self
        // A step size that asks for a search counts as open, so the replay takes the recorded one.
        let searches = ["auto", "pilot"]
        if let step = texts[Setting.stepSize.name], searches.contains(where: step.hasPrefix) {
            texts[Setting.stepSize.name] = nil
        }
        // Each of these replaces the others.
        let alternatives: [[Setting]] = [[.epochs, "steps", "rounds"], [.seed, .seeds]]
        let given = texts
        for (setting, value) in order.inheritedSettings {
            let names = alternatives.first { $0.contains(setting) } ?? [setting]
            if names.allSatisfy({ given[$0.name] == nil }) { texts[setting.name] = value }
        }
        return texts
    }
}
