// Splits lists into groups, and merges them.

extension Array {
    /// Groups the elements by key. The groups are in the order in which their keys first occur.
    package func grouped<Key: Hashable>(by key: (Element) -> Key) -> [[Element]] {
        var groups: [[Element]] = []
        var groupIndices: [Key: Int] = [:]
        for element in self {
            let index = groupIndices[key(element)] ?? groups.count
            if index == groups.count {
                groupIndices[key(element)] = index
                groups.append([])
            }
            groups[index].append(element)
        }
        return groups
    }

    /// Interleaves the lists: the first element of every list, then the second of every list that has one, and so on.
    func inTurn<Item>() -> [Item] where Element == [Item] {
        var interleaved: [Item] = []
        var unfinished = filter { !$0.isEmpty }
        var index = 0
        while !unfinished.isEmpty {
            interleaved += unfinished.map { $0[index] }
            index += 1
            unfinished.removeAll { $0.count == index }
        }
        return interleaved
    }
}
