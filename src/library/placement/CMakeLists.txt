witan_part(DEPS placement)
