// Reads dense models that lack the key `joins-labels`. Any thread may use it.

internal import Objectives

extension DenseModel {
    /// Such a file shows only in the name of its first class that this class has several labels.
    func formerlyJoined(_ positive: [String]?) -> Bool {
        guard let positive, classNames.count == 2 else { return false }
        return positive.count > 1 || classNames[0] == "not \(classNames[1])"
    }
}
